# SPDX-License-Identifier: BSD-3-Clause
"""The golden captures are what make_golden.py makes, and other tools read them as we do."""
import json
import pathlib
import re
import struct

import pytest
from scapy.layers.inet import IP, UDP
from scapy.layers.inet6 import IPv6
from scapy.layers.l2 import Ether
from scapy.utils import rdpcap, wrpcap

import make_golden
import posthaste_layer as layer
from testkit.tshark import DISSECTOR, read_fields

HERE = pathlib.Path(__file__).resolve().parent
GOLDEN = HERE.parent / "golden" / "frames"
SEEDS = HERE.parent / "fuzz" / "corpus" / "frame"
TSHARK_CHECKS = ["-o", "ip.check_checksum:TRUE", "-o", "udp.check_checksum:TRUE"]


def tshark(capture, *fields, dissector=None):
    """One tuple of field values per frame; several values of a field are joined by commas."""
    rows = read_fields((GOLDEN / f"{capture}.pcap").read_bytes(), fields, TSHARK_CHECKS, dissector)
    return [tuple(row) for row in rows]


def expectations(capture):
    return json.loads((GOLDEN / f"{capture}.json").read_text())


def test_making_the_captures_again_gives_the_same_bytes(tmp_path):
    for capture in make_golden.captures():
        capture.write(tmp_path)
    made = {path.name: path.read_bytes() for path in tmp_path.iterdir()}
    kept = {path.name: path.read_bytes() for path in GOLDEN.iterdir()}
    assert sorted(made) == sorted(kept)
    assert [name for name in made if made[name] != kept[name]] == []


def test_every_seed_is_still_in_the_fuzz_corpus(tmp_path):
    make_golden.write_seeds(tmp_path)
    stale = [path.name for path in tmp_path.iterdir()
             if not (SEEDS / path.name).is_file()
             or (SEEDS / path.name).read_bytes() != path.read_bytes()]
    assert stale == []


def test_the_router_id_is_the_one_the_specification_names():
    assert str(layer.NAMESPACE) == "971377db-e540-595a-9565-2be427ee1e9c"
    assert str(layer.ROUTER) == "0defc982-00ec-5fb1-a4de-2d3136f46670"


@pytest.mark.slow
def test_tshark_finds_good_checksums_in_all_valid_frames():
    entries = expectations("valid")
    rows = tshark("valid", "ip.checksum.status", "udp.checksum.status", "udp.dstport",
                  "_ws.malformed")
    assert len(rows) == len(entries)
    for entry, (ip, udp, port, malformed) in zip(entries, rows):
        good, absent = "1", "3"
        wanted = {"v4-no-checksum": absent, "v4-unverified": "0"}.get(entry["name"], good)
        assert (ip, udp, port, malformed) == (
            good if entry["family"] == 4 else "", wanted, "4747", ""), entry["name"]


@pytest.mark.slow
def test_tshark_finds_the_tags_and_addresses_of_valid_frames():
    rows = tshark("valid", "vlan.id", "ip.src", "ipv6.src", "ip.dst", "ipv6.dst")
    for entry, row in zip(expectations("valid"), rows, strict=True):
        tag = "100" if entry["name"].endswith("-tagged") else (
            "0" if entry["name"].endswith("priority-tag") else "")
        v4 = entry["family"] == 4
        assert row == (tag, "10.0.0.9" if v4 else "", "" if v4 else "fd00::9",
                       "10.0.0.1" if v4 else "", "" if v4 else "fd00::1"), entry["name"]


@pytest.mark.slow
def test_malformed_messages_have_sound_outer_headers():
    """Their verdicts are about the message, so nothing before it may be at fault."""
    rows = tshark("malformed-message", "ip.checksum.status", "udp.checksum.status")
    for entry, (ip, udp) in zip(expectations("malformed-message"), rows, strict=True):
        assert udp == "1" and ip in ("", "1"), entry["name"]


@pytest.mark.slow
@pytest.mark.parametrize("bad", ["bad_ip_header", "bad_checksum"])
def test_tshark_calls_the_wrong_checksums_wrong(bad):
    rows = tshark("malformed-outer", "ip.checksum.status", "udp.checksum.status")
    named = {"ip-checksum": 0, "checksum": 1, "checksum6": 1}
    checked = 0
    for entry, row in zip(expectations("malformed-outer"), rows, strict=True):
        if entry["drop"] == bad and entry["name"] in named:
            assert row[named[entry["name"]]] == "0", entry["name"]
            checked += 1
    assert checked == (1 if bad == "bad_ip_header" else 2)


def test_the_layer_reads_what_it_wrote():
    for frame, entry in zip(make_golden.valid().frames, expectations("valid"), strict=True):
        packet = Ether(frame)
        header = packet[layer.Posthaste]
        assert header.payload_length == entry["payload_bytes"]
        assert header.header_units * 16 == entry["header_bytes"]
        assert packet[IP if entry["family"] == 4 else IPv6].version == entry["family"]
        if entry["name"] not in ("v4-no-checksum", "v4-unverified"):
            del packet[UDP].chksum
        packet.clear_cache()
        assert bytes(packet) == frame, entry["name"]


@pytest.mark.slow
def test_the_dissector_reads_every_valid_frame():
    rows = tshark("valid", "posthaste.type", "posthaste.header_bytes", "posthaste.payload_bytes",
                  "posthaste.source", "_ws.expert.message", dissector=DISSECTOR)
    frames = make_golden.valid().frames
    for entry, frame, row in zip(expectations("valid"), frames, rows, strict=True):
        header = Ether(frame)[layer.Posthaste]
        assert row == (str(header.type), str(entry["header_bytes"]), str(entry["payload_bytes"]),
                       str(header.source), row[4]), entry["name"]
        assert (row[4] == "") == (entry["name"] != "v4-unverified")


@pytest.mark.slow
def test_the_dissector_names_tlvs_and_registrations():
    rows = tshark("valid", "posthaste.tlv.type", "posthaste.tlv.text", "posthaste.tlv.lease_ms",
                  "posthaste.tlv.state", "posthaste.tlv.epoch", "posthaste.tlv.multi_homed",
                  dissector=DISSECTOR)
    found = {entry["name"]: row for entry, row in zip(expectations("valid"), rows, strict=True)}
    assert found["v6-register"] == ("32,1,33,34,41", "Überholer,vision/ocr", "30000", "1", "7", "1")
    assert found["v4-tlvs"] == ("1,3,200", "vision/ocr", "", "", "", "")


@pytest.mark.slow
def test_the_dissector_cuts_a_shared_datagram(tmp_path):
    frames = [struct.pack("!HBB2xB3xH52x", 0x5048, 0x14, 1, mark, size) + b"x" * size
              for mark, size in ((0x54, 3), (0x50, 70))]
    wrpcap(str(tmp_path / "shared.pcap"),
           Ether(src="02:00:00:00:00:01", dst="02:00:00:00:00:02") / IP(src="10.0.0.9")
           / UDP(sport=5000, dport=4747) / (b"".join(frames) + bytes(2)))
    fields = "posthaste.payload_bytes", "posthaste.shared", "posthaste.padding", "_ws.expert"
    assert read_fields((tmp_path / "shared.pcap").read_bytes(), fields, (), DISSECTOR) == [
        ["3,70", "1", "0000", ""]]


@pytest.mark.slow
def test_the_dissector_marks_unsound_lengths_and_tlvs():
    rows = tshark("malformed-message", "_ws.expert.message", dissector=DISSECTOR)
    found = {entry["name"]: row[0] for entry, row in
             zip(expectations("malformed-message"), rows, strict=True)}
    assert found["v4-payload-longer"] == "Lengths disagree with UDP"
    assert found["v6-tlv-past-end"] == "A TLV runs past the end"
    assert found["v4-hop-limit"] == ""


@pytest.mark.slow
def test_the_dissector_names_the_flags_and_tlvs_of_extended_frames(tmp_path):
    def frame(kind, flags, tlvs=b"", payload=b""):
        header = struct.pack("!HBB4xHH52x", 0x5048, 0x14 + len(tlvs) // 16, kind, flags,
                             len(payload))
        return (Ether(src="02:00:00:00:00:01", dst="02:00:00:00:00:02") / IP(src="10.0.0.9")
                / UDP(sport=40_000, dport=4747) / (header + tlvs + payload))
    tlvs = struct.pack("!BBIIIBBQI4x", 7, 12, 1, 2, 3, 8, 12, 4, 5)
    report = frame(1, 256 | 128, payload=b"\xff\xff\xff")
    wrpcap(str(tmp_path / "extended.pcap"), [frame(1, 0xbf00, tlvs), frame(22, 0xbf00), report])

    def read(prefix, names):
        fields = [f"{prefix}.{name}" for name in names.split()]
        return tshark(tmp_path / "extended", *fields, dissector=DISSECTOR)
    assert read("posthaste.flags", "extended attempt repeated probe headers part")[:2] == [
        ("1", "3", "1", "1", "1", "1"), ("1", "3", "", "", "", "")]
    assert read("posthaste.flags", "unreachable unsettled taken final")[:2] == [
        ("",) * 4, ("1",) * 4]
    assert read("posthaste.tlv", "run number floor request incarnation")[0] == (
        "1", "2", "3", "0x0000000000000004", "0x00000005")
    assert read("_ws.expert", "message") == [("",)] * 3


@pytest.mark.slow
def test_the_dissector_splits_a_gso_batch(tmp_path):
    batch = b"".join(struct.pack("!HBB6xH52x", 0x5048, 0x14, 1, size) + b"x" * size
                     for size in (100, 100, 7))

    def captured(payload, snap_length=None):
        whole = bytes(Ether(src="02:00:00:00:00:01", dst="02:00:00:00:00:02") / IP(src="10.0.0.9")
                      / UDP(sport=5000, dport=4747) / payload)
        packet = Ether(whole[:snap_length])
        packet.wirelen = len(whole)
        return packet
    path = tmp_path / "batch.pcap"
    wrpcap(str(path), [captured(batch), captured(batch, 128), captured(batch, 300),
                       captured(batch[:-1]), captured(batch + b"x")])
    fields = "posthaste.payload_bytes", "_ws.expert.message"
    assert read_fields(path.read_bytes(), fields, (), DISSECTOR) == [
        ["100,100,7", ""], ["100", ""], ["100,100", ""],
        *[["100,100,7", "Lengths disagree with UDP"]] * 2]


@pytest.mark.slow
def test_the_dissector_shows_the_signal_of_a_move(tmp_path):
    frame = struct.pack("!HBB2xB57xBBBQQI9x", 0x5048, 0x16, 1, 0x50, 61, 21, 2, 7, 8, 9)
    wrpcap(str(tmp_path / "recall.pcap"),
           Ether(src="02:00:00:00:00:01", dst="02:00:00:00:00:02") / IP(src="10.0.0.9")
           / UDP(sport=5000, dport=4747) / frame)
    fields = [f"posthaste.signal.{name}" for name in ("kind", "conversation", "message", "value")]
    row, = read_fields((tmp_path / "recall.pcap").read_bytes(), fields, (), DISSECTOR)
    assert [int(value, 0) for value in row] == [2, 7, 8, 9]


@pytest.mark.slow
def test_the_dissector_shows_the_counts_of_a_stats_report(tmp_path):
    counts = struct.pack("!B3IQ8I", 1, 2, 3, 4, 5, *range(8)) + b"tool/*"
    payload = bytes(make_golden.tlv(56, b"1234")) + bytes(make_golden.tlv(57, counts))
    wrpcap(str(tmp_path / "report.pcap"),
           Ether(src="02:00:00:00:00:01", dst="02:00:00:00:00:02") / IP(src="10.0.0.9")
           / UDP(sport=5000, dport=4747) / make_golden.control("stats-report", payload))
    fields = [f"posthaste.stats.{name}"
              for name in ("offer", "queued", "running", "failed", "duration_us", "bucket")]
    assert read_fields((tmp_path / "report.pcap").read_bytes(), fields, (), DISSECTOR) == [
        ["tool/*", "2", "3", "4", "5", "0,1,2,3,4,5,6,7"]]


def test_the_dissector_has_a_name_for_every_tlv_in_the_sources():
    root = HERE.parents[1]
    header = (root / "routing/frame/message.h").read_text()
    router = re.search(r"enum class Tlv .*?};", header, re.S)
    client = "".join(path.read_text() for path in (root / "tools/client/c").rglob("*.[ch]"))
    used = {*re.findall(r"\w = (\d+),", router[0]), *re.findall(r"\bTLV_\w+ = (\d+)", client)}
    named = re.search(r"local tlv_types = {.*?}", DISSECTOR.read_text(), re.S)
    assert len(used) > 40 and used <= set(re.findall(r"\[(\d+)]", named[0]))


@pytest.mark.slow
def test_the_dissector_recognizes_frames_on_any_udp_port(tmp_path):
    frame = bytes(rdpcap(str(GOLDEN / "valid.pcap"))[0][UDP].payload)
    wrpcap(str(tmp_path / "other.pcap"), [
        Ether(dst="02:00:00:00:00:01") / IP() / UDP(sport=40_001, dport=4748) / payload
        for payload in (frame, frame[:2] + bytes(len(frame)))])
    assert read_fields((tmp_path / "other.pcap").read_bytes(), ["posthaste.version"],
                       dissector=DISSECTOR) == [["1"], [""]]
