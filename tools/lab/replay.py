# SPDX-License-Identifier: BSD-3-Clause
"""Capture files, and ports with which a router forwards one without end, as fast as it can."""
import pathlib
import struct
import uuid
from collections.abc import Iterable, Iterator
from typing import Any

from lab.laboratory import client

BOX_MAC, AGENT_MAC, SENDER_MAC = (f"02:00:00:00:00:0{number}" for number in (1, 2, 3))
REPLAYED = 512  # frames in the capture; all of them lie in buffers of their own
FILE_HEADER = struct.Struct("<IHHiIII")  # of the classic format of libpcap
RECORD_HEADER = struct.Struct("<IIII")  # seconds, fraction, captured length, length

Section = tuple[str, dict[str, Any]]  # of an ini: header, keys


def ones_complement(data: bytes) -> int:
    total = sum(struct.unpack(f">{len(data) // 2}H", data))
    total = (total & 0xffff) + (total >> 16)
    return ~(total + (total >> 16)) & 0xffff


def frame(message: bytes, site: int = 2) -> bytes:
    """A message from 10.SITE.0.9 to the box at 10.SITE.0.1, in Ethernet, IPv4 and UDP."""
    def ip(checksum: int) -> bytes:
        return struct.pack(">BBHHHBBH4s4s", 0x45, 0, 28 + len(message), 0, 0, 64, 17, checksum,
                           bytes((10, site, 0, 9)), bytes((10, site, 0, 1)))
    udp = struct.pack(">HHHH", client.PORT, client.PORT, 8 + len(message), 0)
    macs = bytes.fromhex((BOX_MAC + SENDER_MAC).replace(":", ""))
    return macs + b"\x08\x00" + ip(ones_complement(ip(0))) + udp + message


def capture_of(frames: Iterable[bytes]) -> bytes:
    return FILE_HEADER.pack(0xa1b2c3d4, 2, 4, 0, 0, 65535, 1) + b"".join(
        RECORD_HEADER.pack(0, 0, len(data), len(data)) + data for data in frames)


def frames_of(capture: bytes) -> Iterator[bytes]:
    end = FILE_HEADER.size
    while end < len(capture):
        start = end + RECORD_HEADER.size
        end = start + RECORD_HEADER.unpack_from(capture, end)[2]
        yield capture[start:end]


def write_capture(path: pathlib.Path, agent: uuid.UUID) -> None:
    path.write_bytes(capture_of(
        frame(client.Message(type=client.MESSAGE, source=uuid.UUID(int=number + 1),
                             destination=agent, payload=bytes(8)).encode())
        for number in range(REPLAYED)))


def replay_ports(capture: pathlib.Path, source_check: str) -> list[Section]:
    """Port `edge` receives the capture again and again. Port `out` discards what it transmits."""
    return [
        ("port edge", {"device": f"net_pcap0,rx_pcap={capture},infinite_rx=1", "role": "edge",
                       "addresses": "10.2.0.1/24", "mac": BOX_MAC, "source_check": source_check}),
        ("port out", {"device": "net_null2,no-rx=1", "role": "edge", "addresses": "10.3.0.1/24"})]


def replay_sections(folder: pathlib.Path) -> list[Section]:
    """Port `edge` receives the frames, and port `out` transmits them to an agent."""
    agent = uuid.uuid4()
    capture = folder / "in.pcap"
    write_capture(capture, agent)
    return [*replay_ports(capture, "off"),
            (f"agent {agent}", {"port": "out", "address": "10.3.0.2", "mac": AGENT_MAC})]
