# Runs before a server. Each start adds the name of the node to files in /tmp and in the home folder.
import os, pathlib, pwd, socket
home = pathlib.Path.home()
assert pwd.getpwuid(os.getuid()).pw_dir == str(home)
assert (home / "settings").read_text() == "of the user"
assert (home / ".cache/tool/old").read_text() == "of the user"
found = []
for path in [pathlib.Path("/tmp/rashomon-test-starts"), home / "starts", home / ".cache/starts"]:
    with path.open("a") as file:
        file.write(socket.gethostname())
    found.append(path.read_text())
try:
    (home / ".cache/tool/old").open("a").close()
    (home / ".cache/tool/new").touch()
except OSError:
    print("the kernel has no overlay for this folder")
os.write(1, f"starts: {' '.join(found)}\n".encode())
