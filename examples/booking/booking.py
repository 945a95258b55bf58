"""The operations of the booking service, and its model. A key is a show."""

import rashomon


@rashomon.operation("reserve", "cancel")
def change_seat(call):
    method = "POST" if call.f == "reserve" else "DELETE"
    path = f"/shows/{call.key}/seats/{call.value['seat']}"
    status, _ = rashomon.http(method, path, call.value, ok=[200, 409], fail=[503])
    return status == 200


@rashomon.operation("list")
def list_seats(call):
    return rashomon.http("GET", f"/shows/{call.key}/seats", fail=[503])[1]


@rashomon.model(initial={})
def show(seats, op):
    if op.f == "list":
        for seat in sorted({*seats, *(op.result or {})}):
            if op.outcome == "ok" and op.result.get(seat) != seats.get(seat):
                raise rashomon.Illegal(f"seat {seat} was listed for {op.result.get(seat)} while {seats.get(seat)} held it")
        return seats
    seat, customer = str(op.value["seat"]), op.value["customer"]
    holder = seats.get(seat)
    if op.f == "reserve":
        problem = f"was sold to {customer} while {holder} held it" if holder else f"was refused to {customer} although it was free"
        op.expect(holder is None, f"seat {seat} {problem}")
        return {seat: customer, **seats}
    op.expect(holder == customer, f"seat {seat}: the cancellation by {customer} returned {op.result} while {holder} held it")
    return {other: seats[other] for other in seats if (other, seats[other]) != (seat, customer)}


rashomon.main()
