# SPDX-License-Identifier: BSD-3-Clause
"""Expiry of the gate's certificates and CRLs: warnings, readiness, metrics and alerts."""
import datetime
import os
import re
import signal
import ssl

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from lab import clock
from lab.gate import Authority
from lab.laboratory import ROOT, program
from lab.namespaces import run, wait_until

ALERTS = ROOT / "configs/monitoring/gate-alerts.yml"
DAY = 86_400
PERIODS = {"valid": (1_600_000_000, 4_000_000_000), "expired": (1_500_000_000, 1_700_000_000),
           "early": (3_900_000_000, 4_100_000_000)}
# time() returns the number in a file, unless that is 0.
STEPPING_CLOCK = """
#include <stdio.h>
#include <time.h>
time_t time(time_t* copy) {
    long stepped = 0;
    struct timespec now;
    FILE* file = fopen(TIME_FILE, "r");
    if (fscanf(file, "%ld", &stepped) != 1 || stepped == 0) {
        clock_gettime(CLOCK_REALTIME, &now);
        stepped = now.tv_sec;
    }
    fclose(file);
    return copy ? *copy = stepped : stepped;
}
"""
SANITIZER_OPTIONS = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"


def read(holder):
    return x509.load_pem_x509_certificate(holder.file.read_bytes())


def dates(period):
    return [datetime.datetime(1970, 1, 1) + datetime.timedelta(seconds=each) for each in period]


def signed(builder, issuer):
    key = serialization.load_pem_private_key(issuer.key.read_bytes(), None)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def reissued(holder, period, issuer=None):
    old = read(holder)
    return signed(x509.CertificateBuilder(old.issuer, old.subject, old.public_key(),
                                          old.serial_number, *dates(period), [*old.extensions]),
                  issuer or holder)


def crl(issuer, period):
    return signed(x509.CertificateRevocationListBuilder(read(issuer).subject, *dates(period)),
                  issuer)


def admits(host, gate, certificate):
    try:
        return host.web(gate, shows=certificate).status == 101
    except ssl.SSLError:
        return False


def readiness(gate):
    wait_until(lambda: "router" not in gate.get("/readyz")[1], what="the router's reply")
    status, text = gate.get("/readyz")
    assert gate.metric("ready") == (status == 200)
    return status, text


# a and b are roots. Only clients present sub, an intermediate CA under a.
@pytest.mark.parametrize("cas, crls, is_ready, warning", [
    ("a:valid", "a:valid", True, ""),
    ("a:valid", "a:expired", False, "CRL of CN=a in .*crl.pem has expired"),
    ("a:valid", "a:early", False, "CRL of CN=a .* is not valid yet"),
    ("a:expired", "", False, "CA CN=a in .*ca.pem has expired"),
    ("a:expired b:valid", "", True, "CA CN=a .* has expired"),
    ("a:valid b:valid", "a:expired b:valid", True, "CRL of CN=a .* has expired"),
    ("a:expired b:valid", "a:valid b:expired", False, "CRL of CN=b .* has expired"),
    ("a:expired b:valid", "a:valid", False, "CA CN=a .* has expired"),
    ("a:expired a:valid a:early", "a:expired a:valid a:early", True, ""),
    ("a:valid", "sub:valid", True, ""),
    ("a:valid", "sub:expired", False, "CRL of CN=sub .* has expired"),
    ("a:valid", "a:expired sub:valid", False, "CRL of CN=a .* has expired"),
])
def test_readiness_and_check_agree_with_handshakes(host, cas, crls, is_ready, warning):
    folder = host.lab.folder
    issuers = {name: Authority(folder, name) for name in "ab"}
    issuers["sub"] = Authority(folder, "sub", issuers["a"])
    clients = [issuer.issue(f"client-{name}") for name, issuer in issuers.items()]
    clients[-1].file.write_text(clients[-1].file.read_text() + issuers["sub"].file.read_text())
    words = []
    for kind, make, entries in [("ca", reissued, cas), ("crl", crl, crls)]:
        if entries:
            file = folder / f"{kind}.pem"
            file.write_bytes(b"".join(make(issuers[name], PERIODS[period])
                                      for name, period in re.findall(r"(\w+):(\w+)", entries)))
            words += [f"--client-{kind}", file]
    gate = host.gate(*words)
    assert any(admits(host, gate, each) for each in clients) == is_ready
    assert readiness(gate)[0] == (200 if is_ready else 503)
    series = re.findall(r"^\w+_tls_\S+", gate.get("/metrics")[1], re.M)
    assert series and len(series) == len(set(series))
    checked = run(program(host.lab.build, "gate/posthaste-gate"), "--check", "--cert",
                  host.certificate.file, "--key", host.certificate.key, *words).stderr
    assert re.search(warning, checked) if warning else not checked
    assert ("no client can connect" not in checked) == is_ready


@pytest.mark.slow
def test_a_crl_expires_while_the_gate_runs_until_a_reload(host, lab):
    file, client = lab.folder / "crl.pem", host.authority.issue("client")
    expiry = int(clock.unix_time()) + 3
    file.write_bytes(crl(host.authority, (0, expiry)))
    gate = host.gate("--client-ca", host.authority.file, "--client-crl", file)
    assert readiness(gate)[0] == 200 or clock.unix_time() >= expiry
    assert gate.metric("tls_expiry_timestamp_seconds", "client_crl") == expiry
    wait_until(lambda: "--client-crl" in gate.get("/readyz")[1], what="the expiry", pause=0.1)
    assert readiness(gate)[0] == 503 and not admits(host, gate, client)
    assert gate.get("/livez")[0] == 200
    file.write_bytes(crl(host.authority, PERIODS["valid"]))
    gate.signal(signal.SIGHUP)
    gate.await_line("reloaded the certificates")
    assert readiness(gate)[0] == 200 and admits(host, gate, client)
    assert gate.metric("tls_expiry_timestamp_seconds", "client_crl") == PERIODS["valid"][1]


def test_an_expiry_in_the_chain_closes_the_connection_after_a_clock_step(host, lab):
    now, stepped, library = int(clock.unix_time()), lab.folder / "time", lab.folder / "clock.so"
    run("cc", "-shared", "-fPIC", f'-DTIME_FILE="{stepped}"', "-xc", "-", "-o", library,
        input=STEPPING_CLOCK)
    root, renewed, lapsing = (Authority(lab.folder, name) for name in ("root", "renewed", "old"))
    middle = Authority(lab.folder, "middle", root)
    shown = {name: issuer.issue(f"of-{name}") for name, issuer in
             dict(leaf=root, middle=middle, root=lapsing, renewed=renewed, lasting=root).items()}
    shown["leaf"].file.write_bytes(reissued(shown["leaf"], (0, now + DAY), root))
    shown["middle"].file.write_bytes(shown["middle"].file.read_bytes()
                                     + reissued(middle, (0, now + 2 * DAY), root))
    cas = lab.folder / "cas.pem"
    cas.write_bytes(root.file.read_bytes() + reissued(lapsing, (0, now + 3 * DAY))
                    + reissued(renewed, (0, now + DAY)))
    stepped.write_text("0")
    gate = host.gate("--client-ca", cas, prefix=(
        "env", f"LD_PRELOAD={library}", f"ASAN_OPTIONS={SANITIZER_OPTIONS}"))
    agents = {name: host.agent(gate, shows=each) for name, each in shown.items()}
    cas.write_bytes(cas.read_bytes() + renewed.file.read_bytes())
    gate.signal(signal.SIGHUP)
    gate.await_line("reloaded the certificates")
    for days, name in enumerate(("leaf", "middle", "root"), 1):
        stepped.write_text(str(now + days * DAY))
        assert agents.pop(name).web.end() == (
            1008, f"the certificate CN=of-{name} or one of its CAs has expired")
        assert all(each.heartbeat() == "running" for each in agents.values())
    assert gate.metric("refused_total", "certificate_expired") == 3


@pytest.mark.slow
@pytest.mark.parametrize("server, chain, status", [("expired", "valid", 503),
                                                   ("valid", "expired", 200)])
def test_the_server_certificate_keeps_its_own_metric(host, lab, server, chain, status):
    host.certificate.file.write_bytes(reissued(host.certificate, PERIODS[server], host.authority)
                                      + reissued(host.authority, PERIODS[chain]))
    gate = host.gate("--client-ca", Authority(lab.folder, 'Example, "Inc."').file)
    assert readiness(gate)[0] == status and gate.lines("has expired")
    assert gate.metric("tls_expiry_timestamp_seconds", "server_chain") == PERIODS[chain][1]
    metrics = gate.get("/metrics")[1]
    assert re.findall("^posthaste_gate_certificate_expiry_timestamp_seconds(.*)", metrics,
                      re.M) == [f" {PERIODS[server][1]}"]
    assert set(re.findall(r"posthaste_\w+", ALERTS.read_text())) <= set(metrics.split())
    run("promtool", "check", "metrics", input=metrics)


@pytest.mark.slow
def test_alerts_scale_with_the_lifetime(tmp_path):
    def case(values, alert):
        return {"interval": "1m",
                "input_series": [{"series": f"posthaste_gate_{name}", "values": f"{value}+0x5"}
                                 for name, value in values.items()],
                "promql_expr_test": [{
                    "expr": 'sum by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "5m",
                    "exp_samples": [{"labels": f'{{alertname="PosthasteGate{alert}"}}',
                                     "value": 1}] if alert else []}]}
    cases = [case({'tls_start_timestamp_seconds{kind="client_crl"}': start * DAY,
                   'tls_expiry_timestamp_seconds{kind="client_crl"}': end * DAY, "ready": 1}, alert)
             for start, end, alert in [(-6, 1, ""), (-6.5, 0.5, "TlsExpiresSoon"), (-3650, 31, ""),
                                       (-3650, 29, "TlsExpiresSoon"), (-7, 0, "TlsInvalid"),
                                       (1, 8, "TlsInvalid")]]
    test = tmp_path / "alerts-test.yml"
    test.write_text(yaml.safe_dump({"rule_files": [str(ALERTS)],
                                    "tests": [*cases, case({"ready": 0}, "NotReady")]}))
    run("promtool", "test", "rules", test)
