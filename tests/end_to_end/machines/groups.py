# Runs before a server. It tries to reach the outside, and keeps sending multicast and broadcast packets.
import errno, os, socket, threading, time
OUTSIDE, GROUP, GROUP_PORT = ("192.0.2.1", 53), "239.5.5.5", 5405
def log_line(text):
    os.write(1, f"{text}\n".encode())
log_line("tcp " + errno.errorcode[socket.socket().connect_ex(OUTSIDE)])
probe = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
probe.connect(OUTSIDE)
log_line("own address " + probe.getsockname()[0])
try:
    probe.send(b"query")
except OSError:
    log_line("udp failed")

member = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
member.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
member.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + bytes(4))
member.bind(("", GROUP_PORT))
def announce():
    while True:
        for target in [GROUP, "10.77.1.255", "255.255.255.255"]:
            member.sendto(f"{socket.gethostname()} to {target}".encode(), (target, GROUP_PORT))
        time.sleep(0.05)
def receive():
    while True:
        log_line(member.recv(99).decode())
for task in [announce, receive]:
    threading.Thread(target=task, daemon=True).start()
