// A booking service on PostgreSQL. It keeps no state, so any number of replicas can run.
//
//	POST   /shows/{show}/seats/{seat}  {"customer": ...}  200, or 409 if the seat is taken
//	DELETE /shows/{show}/seats/{seat}  {"customer": ...}  200, or 409 if the customer does not hold the seat
//	GET    /shows/{show}/seats                            200 with {"seat": customer, ...}
//
// A customer is any JSON value. 503 means that the request had no effect. After 500 that is unknown.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/lib/pq"
)

const databaseTimeout = time.Second

var hasRace = os.Getenv("BOOKING_BUG") == "race"

// A change reports whether it has changed the seat.
type change func(ctx context.Context, db *sql.Conn, show, seat, customer string) (bool, error)

func reserve(ctx context.Context, db *sql.Conn, show, seat, customer string) (bool, error) {
	if hasRace {
		return reserveWithRace(ctx, db, show, seat, customer)
	}
	return changedRow(db.ExecContext(ctx, `INSERT INTO seats VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`, show, seat, customer))
}

// The planted bug: another request can take the seat between the check and the write.
func reserveWithRace(ctx context.Context, db *sql.Conn, show, seat, customer string) (bool, error) {
	var taken bool
	err := db.QueryRowContext(ctx, `SELECT EXISTS (SELECT FROM seats WHERE show = $1 AND seat = $2)`, show, seat).Scan(&taken)
	if err != nil || taken {
		return false, err
	}
	time.Sleep(20 * time.Millisecond) // The payment.
	return changedRow(db.ExecContext(ctx,
		`INSERT INTO seats VALUES ($1, $2, $3) ON CONFLICT (show, seat) DO UPDATE SET customer = $3`, show, seat, customer))
}

func cancel(ctx context.Context, db *sql.Conn, show, seat, customer string) (bool, error) {
	return changedRow(db.ExecContext(ctx, `DELETE FROM seats WHERE show = $1 AND seat = $2 AND customer = $3`, show, seat, customer))
}

func changedRow(result sql.Result, err error) (bool, error) {
	if err != nil {
		return false, err
	}
	rows, err := result.RowsAffected()
	return rows == 1, err
}

func handleChange(pool *sql.DB, apply change) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body struct{ Customer json.RawMessage }
		if json.NewDecoder(r.Body).Decode(&body) != nil || body.Customer == nil {
			respondError(w, http.StatusBadRequest, `expected {"customer": ...}`)
			return
		}
		// With the pool itself, database/sql would repeat a statement whose connection broke, although it may have been committed.
		db, err := pool.Conn(r.Context())
		if err != nil {
			respondError(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		defer db.Close()
		switch changed, err := apply(context.Background(), db, r.PathValue("show"), r.PathValue("seat"), string(body.Customer)); {
		case err != nil:
			respondError(w, http.StatusInternalServerError, err.Error())
		case changed:
			fmt.Fprintln(w, "{}")
		default:
			respondError(w, http.StatusConflict, "conflict")
		}
	}
}

func handleList(pool *sql.DB) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var seats string
		query := `SELECT coalesce(jsonb_object_agg(seat, customer), '{}') FROM seats WHERE show = $1`
		if err := pool.QueryRow(query, r.PathValue("show")).Scan(&seats); err != nil {
			respondError(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		fmt.Fprintln(w, seats)
	}
}

func respondError(w http.ResponseWriter, status int, message string) {
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(map[string]string{"error": message})
}

// A dialer whose connections fail if the database does not respond in time, for example during a partition.
type dialer struct{}

type connection struct{ net.Conn }

func (d dialer) Dial(network, address string) (net.Conn, error) {
	return d.DialTimeout(network, address, databaseTimeout)
}

func (dialer) DialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {
	inner, err := net.DialTimeout(network, address, timeout)
	if err != nil {
		return nil, err
	}
	return connection{inner}, nil
}

func (c connection) Write(data []byte) (int, error) {
	c.SetDeadline(time.Now().Add(databaseTimeout))
	return c.Conn.Write(data)
}

func main() {
	connector, err := pq.NewConnector(os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal("reading DATABASE_URL: ", err)
	}
	connector.Dialer(dialer{})
	pool := sql.OpenDB(connector)
	pool.SetMaxOpenConns(10)
	pool.SetMaxIdleConns(10)

	http.Handle("POST /shows/{show}/seats/{seat}", handleChange(pool, reserve))
	http.Handle("DELETE /shows/{show}/seats/{seat}", handleChange(pool, cancel))
	http.Handle("GET /shows/{show}/seats", handleList(pool))
	log.Print("listening on port 8080")
	log.Fatal(http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		http.DefaultServeMux.ServeHTTP(w, r)
	})))
}
