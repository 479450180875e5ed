# Prometheus alert rules for posthaste-gate. The first one assumes that the scrape job has that
# name.
groups:
  - name: posthaste-gate
    rules:
      - alert: PosthasteGateDown
        expr: up{job="posthaste-gate"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: See systemctl status posthaste-gate and journalctl -u posthaste-gate.
      - alert: PosthasteGateNotReady
        expr: posthaste_gate_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot serve new clients"
          description: The gate's /readyz endpoint names the cause.
      # Lifetimes range from hours to decades, so this warns for the last tenth, up to 30 days.
      - alert: PosthasteGateTlsExpiresSoon
        expr: >-
          (posthaste_gate_tls_expiry_timestamp_seconds - time() > 0) < clamp_max(
          (posthaste_gate_tls_expiry_timestamp_seconds - posthaste_gate_tls_start_timestamp_seconds)
          / 10, 30 * 86400)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.kind }} {{ $labels.name }} expires soon"
          description: Renew the certificate or CRL, and reload the gate.
      - alert: PosthasteGateTlsInvalid
        expr: >-
          posthaste_gate_tls_expiry_timestamp_seconds <= time()
          or posthaste_gate_tls_start_timestamp_seconds > time()
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }}: {{ $labels.kind }} {{ $labels.name }} has expired or is not
            valid yet
          description: Replace or remove the certificate or CRL, and reload the gate.
