# Runs before a server, and prints what it finds out about its network.
import fcntl, socket
REQUESTS = {"address": 0x8915, "broadcast": 0x8919, "netmask": 0x891B}
SIOCGIFFLAGS, SIOCGIFHWADDR = 0x8913, 0x8927
probe = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
def request(number):
    return fcntl.ioctl(probe, number, b"eth0".ljust(40, b"\0"))[16:]
for name, number in REQUESTS.items():
    print(name, socket.inet_ntoa(request(number)[4:8]))
print("flags", hex(int.from_bytes(request(SIOCGIFFLAGS)[:2], "little")))
print("mac", request(SIOCGIFHWADDR)[2:8].hex(":"))
print("listed", "eth0" in dict(socket.if_nameindex()).values())
print("route", *open("/proc/net/route").readlines()[1].split()[:3], flush=True)
