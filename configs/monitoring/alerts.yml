# Alert rules for Prometheus. The first one assumes that the scrape job is named posthaste.
groups:
  - name: posthaste
    rules:
      - alert: PosthasteRouterDown
        expr: up{job="posthaste"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: See systemctl status posthaste and journalctl -u posthaste.
      - alert: PosthasteWorkerHangs
        expr: posthaste_worker_stalled == 1
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a stalled worker"
          description: Restart the router. Keep other programs off the worker cores.
      - alert: PosthastePortDown
        expr: posthaste_port_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} port {{ $labels.port }} is down"
          description: Check the link. See posthastectl show log.
      - alert: PosthasteBondMemberDown
        expr: posthaste_bond_member_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} bond {{ $labels.port }}: {{ $labels.member }} is down"
          description: Check its cable and the switch. See posthastectl show bonds.
      - alert: PosthasteGatewaySilent
        expr: posthaste_port_silent_gateways > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} port {{ $labels.port }}: a gateway does not answer"
          description: Check its address and the VLAN of the port. Run posthastectl check.
      - alert: PosthasteStoreFails
        expr: posthaste_store_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its store"
          description: New agents are refused. See posthastectl show log.
      - alert: PosthasteMemoryLow
        expr: posthaste_memory_low == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is low on memory"
          description: New agents are refused. See posthastectl show memory.
      - alert: PosthasteLacksRoutes
        expr: >-
          posthaste_health_findings{
          code=~"routes_behind|routes_left_out|capabilities_left_out|claims_refused"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks routes of other routers: {{ $labels.code }}"
          description: Some agents are unreachable, and publishers fail. Run posthastectl check.
      - alert: PosthasteRestarts
        expr: resets(posthaste_uptime_seconds[30m]) > 2
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is restarting repeatedly"
          description: See journalctl -u posthaste.
      - alert: PosthasteTableFills
        expr: posthaste_table_entries / posthaste_table_capacity >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} table {{ $labels.table }} is at least 80% full"
          description: See posthastectl show memory, and raise the limit.
      - alert: PosthasteOverloaded
        expr: >-
          rate(posthaste_port_dropped_frames_total{reason=~"shed|punt_full|tx_full|no_buffer"}[2m])
          > 0 or on(instance) posthaste_health_findings{code="overloaded"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is overloaded and dropping frames: {{ $labels.reason }}"
          description: See posthastectl top. Add workers or faster ports.
      - alert: PosthasteMissesFrames
        expr: >-
          rate(posthaste_port_missed_frames_total[2m]) > 0
          or on(instance) posthaste_health_findings{code="frames_missed"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot keep up with port {{ $labels.port }}"
          description: Add queues and workers.
      - alert: PosthastePathDown
        expr: posthaste_peer_path_down == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost a path to {{ $labels.peer }}"
          description: Check the fabric. See posthastectl show paths.
      - alert: PosthasteMemberFailed
        expr: posthaste_cluster_members{status="failed"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports a failed cluster member"
          description: See posthastectl show peers.
      - alert: PosthasteReloadFailed
        expr: posthaste_reload_failed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} failed to reload its configuration"
          description: Run posthastectl reload to see the errors.
      - alert: PosthasteIdConflict
        expr: increase(posthaste_id_conflicts_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejected an agent whose id is already in use"
          description: posthastectl show log shows the id and both endpoints.
      # These two cover every finding of posthastectl check that has no rule above.
      - alert: PosthasteCriticalFinding
        expr: >-
          posthaste_health_findings{severity="critical",
          code!~"worker_hangs|port_down|no_port_up|store_fails|memory_low"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a critical health check failure: {{ $labels.code }}"
          description: Run posthastectl check for the cause and the fix.
      - alert: PosthasteWarningFinding
        expr: >-
          posthaste_health_findings{severity="warning",
          code!~"bond_member_down|gateway_silent",
          code!~"routes_behind|routes_left_out|capabilities_left_out|claims_refused",
          code!~"table_fills|overloaded|frames_missed|member_failed|reload_refused|config_invalid"}
          > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a health check warning: {{ $labels.code }}"
          description: Run posthastectl check for the cause and the fix.
      # [system] ignore_advice silences a gap that is intended.
      - alert: PosthasteSecurityGap
        expr: posthaste_advice > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a security gap: {{ $labels.code }}"
          description: Run posthastectl check for the cause and the fix.
  # These rules cover calls that fail before they reach a provider. They look at one router at a
  # time, so the brief errors of a rolling restart do not add up.
  - name: posthaste-callers
    rules:
      # Clients retry after the other causes, or another alert covers them.
      - alert: PosthasteAgentsRefused
        expr: >-
          sum by (job, instance, cause) (rate(posthaste_refusals_total{
          cause!~"rate_limited|draining|not_registered|superseded|id_in_use"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing agents: {{ $labels.cause }}"
          description: posthastectl show refusals lists the agents.
      - alert: PosthasteMessagesRejected
        expr: >-
          sum by (job, instance, reason) (rate(posthaste_port_dropped_frames_total{
          reason=~"access|rate_limited|bad_tag"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps rejecting messages: {{ $labels.reason }}"
          description: See posthastectl show access, show rate-limits and trace.
      # Publishing to a topic without subscribers is no failure.
      - alert: PosthasteCallsWithoutProvider
        expr: >-
          sum by (job, instance) (increase(posthaste_port_dropped_frames_total{
          reason=~"no_provider|unknown_capability"}[2m]))
          - sum by (job, instance) (increase(posthaste_harmless_capability_drops_total[2m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps getting calls that no provider serves"
          description: See posthastectl show capabilities and trace.
  # These rules cover the applications. They sum over the routers of a job, so give each cluster
  # its own job.
  - name: posthaste-capabilities
    rules:
      # In a pool, the restarted providers hide a request that crashes each of them.
      - alert: PosthasteProvidersCrash
        expr: sum by (job) (rate(posthaste_crashed_providers_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Providers keep exiting without deregistering
          description: posthastectl show log at each router has their addresses.
      # Only for the names in [capabilities] metrics_names.
      - alert: PosthasteCapabilityNoProviders
        expr: >-
          sum by (job, capability, kind) (posthaste_capability_providers) == 0
          and max by (job, capability, kind) (posthaste_capability_listed) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.capability }} has no available provider"
          description: Start a provider. See posthastectl show capability NAME --all.
      # More than 5% of the requests fail. The minimum count ignores isolated failures. The longer
      # window applies only at low request rates, so a busy capability's alert resolves quickly.
      - alert: PosthasteCapabilityErrorRatio
        expr: >-
          (sum by (job, capability, kind)
            (increase(posthaste_capability_requests_failed_total[5m])) > 2.5)
          > 0.05 * sum by (job, capability, kind)
            (increase(posthaste_capability_requests_completed_total[5m]))
          or
          (sum by (job, capability, kind)
            (increase(posthaste_capability_requests_failed_total[1h])) > 2.5)
          > 0.05 * sum by (job, capability, kind)
            (increase(posthaste_capability_requests_completed_total[1h]))
          unless sum by (job, capability, kind)
            (increase(posthaste_capability_requests_completed_total[5m])) > 100
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.capability }} fails more than 5% of its requests"
          description: posthastectl show capability NAME shows the replicas at each router.
      # Unlike failures, this includes the requests that never got a handler.
      - alert: PosthasteCapabilityTimeouts
        expr: >-
          (sum by (job, capability, kind)
            (increase(posthaste_capability_requests_expired_total[5m])) > 2.5)
          > 0.05 * sum by (job, capability, kind)
            (increase(posthaste_capability_requests_completed_total[5m]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of the requests to {{ $labels.capability }} time out"
          description: Add replicas, or find the hung one with posthastectl show capability NAME.
      # A queue timeout keeps the queues short, so the alert for a backlog may stay silent.
      - alert: PosthasteCapabilityRejections
        expr: >-
          (sum by (job, capability, kind)
            (increase(posthaste_capability_requests_rejected_total[5m])) > 2.5)
          > 0.05 * sum by (job, capability, kind)
            (increase(posthaste_capability_requests_completed_total[5m]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.capability }} is overloaded, and rejects queued requests"
          description: Add replicas. See posthastectl show capability NAME.
      # A caller's own timer, such as part_timeout or asyncio.wait_for(), looks like a cancellation.
      # Users cancel too, so the threshold is high.
      - alert: PosthasteCapabilityCancellations
        expr: >-
          (sum by (job, capability, kind)
            (increase(posthaste_capability_requests_cancelled_total[5m])) > 9.5)
          > 0.75 * sum by (job, capability, kind)
            (increase(posthaste_capability_requests_completed_total[5m]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Callers give up on most requests to {{ $labels.capability }}"
          description: Its handlers may hang. See posthastectl show capability NAME.
      # The queued requests would take more than 1 s at the current throughput.
      - alert: PosthasteCapabilityBacklog
        expr: >-
          sum by (job, capability, kind) (posthaste_capability_requests_queued)
          > sum by (job, capability, kind) (rate(posthaste_capability_requests_completed_total[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.capability }} has a backlog of {{ $value }} requests"
          description: Add replicas, or find the slow one with posthastectl show capability NAME.
