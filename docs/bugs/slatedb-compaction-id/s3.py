"""A local MinIO, behind a proxy that can delay uploads."""

import asyncio
import contextlib
import os
import socket
import subprocess
import time
import urllib.request
from collections.abc import AsyncIterator
from pathlib import Path

HOST = "127.0.0.1"
BUCKET = "data"
LOGIN = "example-login"
START_TIMEOUT_S = 120
POLL_S = 0.1
CHUNK_BYTES = 65536


class Proxy:
    def __init__(self, minio_port: int) -> None:
        self.minio_port = minio_port
        self.held_folder: str | None = None
        self.held_uploads: asyncio.Queue[asyncio.Event] = asyncio.Queue()
        """Each upload to `held_folder` waits until its event is set."""

    async def serve(self, client_reader: asyncio.StreamReader, client_writer: asyncio.StreamWriter) -> None:
        minio_reader, minio_writer = await asyncio.open_connection(HOST, self.minio_port)
        responses = asyncio.create_task(copy(minio_reader, client_writer))
        with contextlib.suppress(asyncio.IncompleteReadError, asyncio.CancelledError, OSError):
            while True:
                request = await read_request(client_reader)
                if self.held_folder and request.startswith(f"PUT /{BUCKET}/{self.held_folder}/".encode()):
                    release = asyncio.Event()
                    self.held_uploads.put_nowait(release)
                    await release.wait()
                minio_writer.write(request)
        responses.cancel()
        minio_writer.close()


async def read_request(reader: asyncio.StreamReader) -> bytes:
    head = await reader.readuntil(b"\r\n\r\n")
    _, *header_lines = head.decode().strip().splitlines()
    headers = dict(line.lower().split(":", 1) for line in header_lines)
    body = await reader.readexactly(int(headers.get("content-length", 0)))
    return head + body


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError):
        while chunk := await reader.read(CHUNK_BYTES):
            writer.write(chunk)


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


def wait_for_minio(port: int) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    deadline = time.monotonic() + START_TIMEOUT_S
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError), opener.open(f"http://{HOST}:{port}/minio/health/cluster"):
            return
        time.sleep(POLL_S)
    raise TimeoutError("MinIO did not start")


def set_client_environment(port: int) -> None:
    """Replaces the environment, so that SlateDB finds no real credentials, endpoints or proxies in it."""
    os.environ.clear()
    os.environ.update(
        CLOUD_PROVIDER="aws",
        AWS_ENDPOINT=f"http://{HOST}:{port}",
        AWS_ALLOW_HTTP="true",
        AWS_BUCKET=BUCKET,
        AWS_REGION="us-east-1",
        AWS_ACCESS_KEY_ID=LOGIN,
        AWS_SECRET_ACCESS_KEY=LOGIN,
        AWS_EC2_METADATA_DISABLED="true",
    )


@contextlib.asynccontextmanager
async def running(minio_binary: str, folder: Path) -> AsyncIterator[Proxy]:
    """Starts both servers, and points `ObjectStore.from_env` to the proxy."""
    objects = folder / "objects"
    (objects / BUCKET).mkdir(parents=True)
    port = free_port()
    command = [minio_binary, "server", "--quiet", "--address", f"{HOST}:{port}", str(objects)]
    environment = {
        "HOME": str(folder),
        "MINIO_ROOT_USER": LOGIN,
        "MINIO_ROOT_PASSWORD": LOGIN,
        "MINIO_BROWSER": "off",
        "MINIO_UPDATE": "off",
    }
    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL) as minio:
        try:
            wait_for_minio(port)
            proxy = Proxy(port)
            server = await asyncio.start_server(proxy.serve, HOST, 0)
            set_client_environment(server.sockets[0].getsockname()[1])
            yield proxy
        finally:
            minio.kill()
