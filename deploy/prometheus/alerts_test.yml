# Cases for alerts.yml: promtool test rules alerts_test.yml
#
# In each case something is wrong in the cluster `bad` and nothing in the cluster `well`. At the first time
# nothing fires yet; at the second time the alert fires, for `bad` only. A value is one of every 30 s:
# `1+0x4` is 1 and four times the same, `_x4` is four times nothing, `stale` says that a metric is gone.

rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  # Targets of other jobs do not count.
  - interval: 30s
    input_series:
      - {series: 'up{cluster="bad", job="cortado", instance="b"}', values: '1+0x4 0+0x20'}
      - {series: 'up{cluster="well", job="cortado", instance="w"}', values: '1+0x30'}
      - {series: 'up{job="other", instance="o"}', values: '0+0x30'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoNodeDoesNotAnswer", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoNodeDoesNotAnswer", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # A node that is brought back within the minute is no alert, nor is what a node says that is cut off.
  - interval: 30s
    input_series:
      - {series: 'cortado_member_down{cluster="bad", job="cortado", instance="b", member="node-2"}', values: '0+0x4 1+0x20'}
      - {series: 'cortado_member_down{cluster="bad", job="cortado", instance="c", member="node-2"}', values: '0+0x4 1+0x20'}
      - {series: 'cortado_member_down{cluster="bad", job="cortado", instance="b", member="node-3"}', values: '0+0x30'}
      - {series: 'cortado_member_down{cluster="well", job="cortado", instance="w", member="node-2"}', values: '0 1 0+0x30'}
      - {series: 'cortado_member_down{cluster="well", job="cortado", instance="w", member="node-3"}', values: '0+0x30'}
      - {series: 'cortado_member_down{cluster="well", job="cortado", instance="x", member="node-3"}', values: '1+0x30'}
    promql_expr_test:
      - expr: count by (cluster, member) (ALERTS{alertname="CortadoMemberDown", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (cluster, member) (ALERTS{alertname="CortadoMemberDown", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad", member="node-2"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_member_ill{cluster="bad", job="cortado", instance="b", member="node-2", illness="disk"}', values: '_x4 1+0x20'}
      - {series: 'cortado_member_ill{cluster="bad", job="cortado", instance="c", member="node-2", illness="disk"}', values: '_x4 1+0x20'}
      - {series: 'cortado_member_ill{cluster="well", job="cortado", instance="w", member="node-2", illness="loop"}', values: '1 stale _x30'}
    promql_expr_test:
      - expr: count by (cluster, member, illness) (ALERTS{alertname="CortadoMemberIll", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster, member, illness) (ALERTS{alertname="CortadoMemberIll", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad", illness="disk", member="node-2"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'cortado_members_refilling{cluster="bad", job="cortado", instance="b"}', values: '1+0x20'}
      - {series: 'cortado_members_refilling{cluster="well", job="cortado", instance="w"}', values: '1+0x10 0+0x10'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoRefillTakesLong", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoRefillTakesLong", alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'cortado_copies_too_few{cluster="bad", job="cortado", instance="b"}', values: '0+0x5 1+0x15'}
      - {series: 'cortado_copies_too_few{cluster="well", job="cortado", instance="w"}', values: '0+0x20'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoTooFewCopies", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoTooFewCopies", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'cortado_loss_unaccepted{cluster="bad", job="cortado", instance="b"}', values: '0+0x5 1+0x15'}
      - {series: 'cortado_loss_unaccepted{cluster="well", job="cortado", instance="w"}', values: '0+0x20'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoPossibleLoss", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoPossibleLoss", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'cortado_losses_tolerated{cluster="bad", job="cortado", instance="b"}', values: '0+0x20'}
      - {series: 'cortado_losses_tolerated{cluster="well", job="cortado", instance="w"}', values: '0+0x10 1+0x10'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoNoLossTolerated", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoNoLossTolerated", alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'cortado_zone_loss_tolerated{cluster="bad", job="cortado", instance="b"}', values: '0+0x20'}
      - {series: 'cortado_zone_loss_tolerated{cluster="well", job="cortado", instance="w"}', values: '0+0x10 1+0x10'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoNoZoneLossTolerated", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoNoZoneLossTolerated", alertstate="firing"})
        eval_time: 17m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'cortado_catalog_available{cluster="bad", job="cortado", instance="b"}', values: '1 0+0x5'}
      - {series: 'cortado_catalog_available{cluster="well", job="cortado", instance="w"}', values: '1+0x6'}
      - {series: 'cortado_catalog_available{cluster="well", job="cortado", instance="x"}', values: '0+0x6'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoCatalogUnavailable", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoCatalogUnavailable", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  # A node that is cut off and sees only itself is not enough.
  - interval: 30s
    input_series:
      - {series: 'cortado_members{cluster="bad", job="cortado", instance="b", state="alive"}', values: '3+0x4 1+0x20'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="w", state="alive"}', values: '3+0x30'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="x", state="alive"}', values: '1+0x30'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoTooFewAlive", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoTooFewAlive", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_members{cluster="bad", job="cortado", instance="b", state="alive"}', values: '5+0x4 2+0x20'}
      - {series: 'cortado_members{cluster="bad", job="cortado", instance="b", state="draining"}', values: '0+0x30'}
      - {series: 'cortado_members{cluster="bad", job="cortado", instance="b", state="ill"}', values: '0+0x30'}
      - {series: 'cortado_members{cluster="bad", job="cortado", instance="b", state="down"}', values: '0+0x4 3+0x20'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="w", state="alive"}', values: '3+0x30'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="w", state="draining"}', values: '0+0x30'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="w", state="ill"}', values: '1+0x30'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="w", state="down"}', values: '1+0x30'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoMajorityLost", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoMajorityLost", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  # An election is no alert, and neither is a node that still reads its log.
  - interval: 30s
    input_series:
      - {series: 'cortado_loop_answers{cluster="bad", job="cortado", instance="b"}', values: '1+0x30'}
      - {series: 'cortado_supervisor_term{cluster="bad", job="cortado", instance="b", supervisor="node-1"}', values: '4+0x4 stale _x20'}
      - {series: 'cortado_loop_answers{cluster="well", job="cortado", instance="w"}', values: '1+0x30'}
      - {series: 'cortado_supervisor_term{cluster="well", job="cortado", instance="w", supervisor="node-1"}', values: '4+0x4 stale 5+0x30'}
      - {series: 'cortado_build_info{cluster="well", job="cortado", instance="starting"}', values: '1+0x30'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoNoSupervisor", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoNoSupervisor", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # Nodes may see the same change at different times.
  - interval: 30s
    input_series:
      - {series: 'cortado_members{cluster="bad", job="cortado", instance="b", state="alive"}', values: '3+0x4 2+0x20'}
      - {series: 'cortado_members{cluster="bad", job="cortado", instance="c", state="alive"}', values: '3+0x4 1+0x20'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="w", state="alive"}', values: '3+0x4 2+0x30'}
      - {series: 'cortado_members{cluster="well", job="cortado", instance="x", state="alive"}', values: '3+0x5 2+0x30'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoViewsDiffer", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoViewsDiffer", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  # It ends when the operator has started the node.
  - interval: 30s
    input_series:
      - {series: 'cortado_member_crash_looping{cluster="bad", job="cortado", instance="b", member="node-2"}', values: '0+0x4 1+0x20 0+0x20'}
      - {series: 'cortado_member_crash_looping{cluster="bad", job="cortado", instance="c", member="node-2"}', values: '0+0x4 1+0x20 0+0x20'}
      - {series: 'cortado_member_crash_looping{cluster="well", job="cortado", instance="w", member="node-2"}', values: '0+0x60'}
    promql_expr_test:
      - expr: count by (cluster, member) (ALERTS{alertname="CortadoCrashLooping", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (cluster, member) (ALERTS{alertname="CortadoCrashLooping", alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{cluster="bad", member="node-2"}', value: 1}]
      - expr: count by (cluster, member) (ALERTS{alertname="CortadoCrashLooping", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  # Three restarts in an hour are no alert, and other programs may be started as often as they like.
  - interval: 30s
    input_series:
      - {series: 'process_start_time_seconds{cluster="bad", job="cortado", instance="b"}', values: '1000+0x10 2000+0x10 2300.5+0x10 2600+0x10 2900+0x60'}
      - {series: 'process_start_time_seconds{cluster="well", job="cortado", instance="w"}', values: '1000+0x10 2000+0x10 2300+0x10 2600+0x70'}
      - {series: 'process_start_time_seconds{job="other", instance="o"}', values: '1000+30x100'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoRestarts", alertstate="firing"})
        eval_time: 21m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoRestarts", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # The revivals of all supervisors count, also of one whose process was restarted (7, then 0 and 1).
  - interval: 30s
    input_series:
      - {series: 'cortado_happenings_total{cluster="bad", job="cortado", instance="b", event="revived"}', values: '2+0x40 4 6 7+0x20'}
      - {series: 'cortado_happenings_total{cluster="bad", job="cortado", instance="c", event="revived"}', values: '7+0x30 0+0x15 1+0x20'}
      - {series: 'cortado_happenings_total{cluster="well", job="cortado", instance="w", event="revived"}', values: '7+0x40 9 10+0x30'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoRevivalStorm", alertstate="firing"})
        eval_time: 18m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoRevivalStorm", alertstate="firing"})
        eval_time: 23m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_happenings_total{cluster="bad", job="cortado", instance="b", event="revive_failed"}', values: '_x4 1+0x10'}
      - {series: 'cortado_happenings_total{cluster="well", job="cortado", instance="w", event="reviving"}', values: '_x4 1+0x30'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoReviveFails", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoReviveFails", alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_build_info{cluster="bad", job="cortado", instance="b"}', values: '1+0x40'}
      - {series: 'cortado_build_info{cluster="well", job="cortado", instance="w"}', values: '1+0x40'}
      - {series: 'cortado_loop_answers{cluster="well", job="cortado", instance="w"}', values: '_x4 1+0x40'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoStartTakesLong", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoStartTakesLong", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_loop_answers{cluster="bad", job="cortado", instance="b"}', values: '1+0x4 0+0x20'}
      - {series: 'cortado_loop_answers{cluster="well", job="cortado", instance="w"}', values: '1 0 1+0x30'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoLoopDoesNotAnswer", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoLoopDoesNotAnswer", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_build_info{cluster="bad", job="cortado", instance="b", version="0.1.0", protocol="11", node="node-1"}', values: '1+0x200'}
      - {series: 'cortado_build_info{cluster="bad", job="cortado", instance="c", version="0.2.0", protocol="11", node="node-2"}', values: '1+0x200'}
      - {series: 'cortado_build_info{cluster="well", job="cortado", instance="w", version="0.1.0", protocol="11", node="node-1"}', values: '1+0x200'}
      - {series: 'cortado_build_info{cluster="well", job="cortado", instance="x", version="0.1.0", protocol="11", node="node-2"}', values: '1+0x200'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoVersionsDiffer", alertstate="firing"})
        eval_time: 50m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoVersionsDiffer", alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_disk_free_bytes{cluster="bad", job="cortado", instance="b"}', values: '1073741824+0x4 209715200+0x20'}
      - {series: 'cortado_disk_free_bytes{cluster="well", job="cortado", instance="w"}', values: '314572800+0x30'}
      - {series: 'cortado_disk_reserve_bytes{cluster="bad", job="cortado", instance="b"}', values: '268435456+0x40'}
      - {series: 'cortado_disk_reserve_bytes{cluster="well", job="cortado", instance="w"}', values: '268435456+0x40'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoDiskFull", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoDiskFull", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_disk_free_bytes{cluster="bad", job="cortado", instance="b"}', values: '9663676416+0x4 1073741824+0x30'}
      - {series: 'cortado_disk_free_bytes{cluster="well", job="cortado", instance="w"}', values: '3221225472+0x40'}
      - {series: 'cortado_disk_reserve_bytes{cluster="bad", job="cortado", instance="b"}', values: '268435456+0x50'}
      - {series: 'cortado_disk_reserve_bytes{cluster="well", job="cortado", instance="w"}', values: '268435456+0x50'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoDiskNearlyFull", alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoDiskNearlyFull", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # A disk that filled and fills no more is no alert.
  - interval: 30s
    input_series:
      - {series: 'cortado_disk_free_bytes{cluster="bad", job="cortado", instance="b"}', values: '42949672960-104857600x300'}
      - {series: 'cortado_disk_free_bytes{cluster="well", job="cortado", instance="w"}', values: '42949672960-4194304x300'}
      - {series: 'cortado_disk_free_bytes{cluster="well", job="cortado", instance="x"}', values: '42949672960-314572800x60 21474836480+0x240'}
      - {series: 'cortado_disk_reserve_bytes{cluster="bad", job="cortado", instance="b"}', values: '268435456+0x400'}
      - {series: 'cortado_disk_reserve_bytes{cluster="well", job="cortado", instance="w"}', values: '268435456+0x400'}
      - {series: 'cortado_disk_reserve_bytes{cluster="well", job="cortado", instance="x"}', values: '268435456+0x400'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoDiskFills", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoDiskFills", alertstate="firing"})
        eval_time: 120m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # A node that writes nothing has no quantile.
  - interval: 30s
    input_series:
      - {series: 'cortado_log_sync_seconds_bucket{cluster="bad", job="cortado", instance="b", le="0.01"}', values: '0+50x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="bad", job="cortado", instance="b", le="0.05"}', values: '0+80x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="bad", job="cortado", instance="b", le="0.1"}', values: '0+90x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="bad", job="cortado", instance="b", le="0.5"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="bad", job="cortado", instance="b", le="2"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="bad", job="cortado", instance="b", le="+Inf"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="w", le="0.01"}', values: '0+90x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="w", le="0.05"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="w", le="0.1"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="w", le="0.5"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="w", le="2"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="w", le="+Inf"}', values: '0+100x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="x", le="0.01"}', values: '0+0x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="x", le="0.05"}', values: '0+0x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="x", le="0.1"}', values: '0+0x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="x", le="0.5"}', values: '0+0x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="x", le="2"}', values: '0+0x60'}
      - {series: 'cortado_log_sync_seconds_bucket{cluster="well", job="cortado", instance="x", le="+Inf"}', values: '0+0x60'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoSyncSlow", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoSyncSlow", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_batches_waiting{cluster="bad", job="cortado", instance="b"}', values: '0 3 0 5 0 1 3+0x60'}
      - {series: 'cortado_batches_waiting{cluster="well", job="cortado", instance="w"}', values: '0 3+0x8 0+0x60'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoBatchesWait", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoBatchesWait", alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_batches_total{cluster="bad", job="cortado", instance="b", outcome="durable"}', values: '0+10x60'}
      - {series: 'cortado_batches_total{cluster="bad", job="cortado", instance="b", outcome="retry"}', values: '0+20x60'}
      - {series: 'cortado_batches_total{cluster="well", job="cortado", instance="w", outcome="durable"}', values: '0+20x60'}
      - {series: 'cortado_batches_total{cluster="well", job="cortado", instance="w", outcome="retry"}', values: '0+5x60'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoBatchesRetried", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoBatchesRetried", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_batches_total{cluster="bad", job="cortado", instance="b", outcome="refused"}', values: '_x4 20+1x60'}
      - {series: 'cortado_batches_total{cluster="well", job="cortado", instance="w", outcome="refused"}', values: '5+0x60'}
      - {series: 'cortado_batches_total{cluster="well", job="cortado", instance="w", outcome="retry"}', values: '0+9x60'}
    promql_expr_test:
      - expr: count by (cluster) (ALERTS{alertname="CortadoBatchesRefused", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (cluster) (ALERTS{alertname="CortadoBatchesRefused", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{cluster="bad"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="bad", job="cortado", instance="b", le="0.1"}', values: '0+50x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="bad", job="cortado", instance="b", le="0.5"}', values: '0+80x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="bad", job="cortado", instance="b", le="1"}', values: '0+90x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="bad", job="cortado", instance="b", le="5"}', values: '0+100x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="bad", job="cortado", instance="b", le="30"}', values: '0+100x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="bad", job="cortado", instance="b", le="+Inf"}', values: '0+100x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="well", job="cortado", instance="w", le="0.1"}', values: '0+90x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="well", job="cortado", instance="w", le="0.5"}', values: '0+100x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="well", job="cortado", instance="w", le="1"}', values: '0+100x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="well", job="cortado", instance="w", le="5"}', values: '0+100x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="well", job="cortado", instance="w", le="30"}', values: '0+100x60'}
      - {series: 'cortado_batch_acknowledge_seconds_bucket{cluster="well", job="cortado", instance="w", le="+Inf"}', values: '0+100x60'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoAcknowledgeSlow", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoAcknowledgeSlow", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_queue_length{cluster="bad", job="cortado", instance="b", queue="batches"}', values: '64+0x60'}
      - {series: 'cortado_queue_limit{cluster="bad", job="cortado", instance="b", queue="batches"}', values: '64+0x60'}
      - {series: 'cortado_queue_length{cluster="bad", job="cortado", instance="b", queue="requests"}', values: '64+0x60'}
      - {series: 'cortado_queue_limit{cluster="bad", job="cortado", instance="b", queue="requests"}', values: '1024+0x60'}
      - {series: 'cortado_queue_length{cluster="well", job="cortado", instance="w", queue="batches"}', values: '64+0x5 3+0x60'}
      - {series: 'cortado_queue_limit{cluster="well", job="cortado", instance="w", queue="batches"}', values: '64+0x60'}
    promql_expr_test:
      - expr: count by (cluster, instance, queue) (ALERTS{alertname="CortadoQueueFull", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, instance, queue) (ALERTS{alertname="CortadoQueueFull", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{cluster="bad", instance="b", queue="batches"}', value: 1}]

  # A large move that makes progress is no alert.
  - interval: 30s
    input_series:
      - {series: 'cortado_entries_moving{cluster="bad", job="cortado", instance="b"}', values: '0+0x4 900-100x5 400+0x120'}
      - {series: 'cortado_entries_moving{cluster="well", job="cortado", instance="w"}', values: '9000-10x130'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoMovesStall", alertstate="firing"})
        eval_time: 15m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoMovesStall", alertstate="firing"})
        eval_time: 50m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # Connections that ended for usual reasons, and a single mistake, are no alert.
  - interval: 30s
    input_series:
      - {series: 'cortado_refused_total{cluster="bad", job="cortado", instance="b", port="client", kind="unknown_authority"}', values: '1+0x10 2+1x60'}
      - {series: 'cortado_refused_total{cluster="well", job="cortado", instance="w", port="peer", kind="closed"}', values: '1+9x60'}
      - {series: 'cortado_refused_total{cluster="well", job="cortado", instance="x", port="peer", kind="expired"}', values: '1+0x5 2+0x60'}
      - {series: 'cortado_refused_total{cluster="well", job="cortado", instance="w", port="datagram", kind="forged"}', values: '0+9x60'}
    promql_expr_test:
      - expr: count by (cluster, instance, port, kind) (ALERTS{alertname="CortadoConnectionsRefused", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (cluster, instance, port, kind) (ALERTS{alertname="CortadoConnectionsRefused", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{cluster="bad", instance="b", kind="unknown_authority", port="client"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_refused_total{cluster="bad", job="cortado", instance="b", port="client", kind="busy"}', values: '3+0x10 4+1x60'}
      - {series: 'cortado_http_connections{cluster="well", job="cortado", instance="w"}', values: '900+0x60'}
      - {series: 'cortado_http_connections{cluster="full", job="cortado", instance="c"}', values: '100+0x10 1400+0x60'}
      - {series: 'cortado_http_connections_limit{cluster="well", job="cortado", instance="w"}', values: '1500+0x60'}
      - {series: 'cortado_http_connections_limit{cluster="full", job="cortado", instance="c"}', values: '1500+0x80'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoTooManyConnections", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoTooManyConnections", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}, {labels: '{cluster="full", instance="c"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_refused_total{cluster="bad", job="cortado", instance="b", port="datagram", kind="forged"}', values: '0+5x60'}
      - {series: 'cortado_refused_total{cluster="well", job="cortado", instance="w", port="datagram", kind="rumours"}', values: '0+9x60'}
      - {series: 'cortado_refused_total{cluster="well", job="cortado", instance="x", port="datagram", kind="malformed"}', values: '1+0x10 3+0x60'}
    promql_expr_test:
      - expr: count by (cluster, instance, kind) (ALERTS{alertname="CortadoDatagramsForged", alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: count by (cluster, instance, kind) (ALERTS{alertname="CortadoDatagramsForged", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{cluster="bad", instance="b", kind="forged"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_stream_watermark_lag_seconds{cluster="bad", job="cortado", instance="b", stream="events"}', values: '2+0x10 5+30x60'}
      - {series: 'cortado_stream_watermark_lag_seconds{cluster="bad", job="cortado", instance="b", stream="clicks"}', values: '2+0x60'}
      - {series: 'cortado_stream_watermark_lag_seconds{cluster="well", job="cortado", instance="w", stream="events"}', values: '2+0x5 90 90 2+0x60'}
    promql_expr_test:
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamLags", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamLags", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{cluster="bad", stream="events"}', value: 1}]

  # A stall that ends by itself is no alert.
  - interval: 30s
    input_series:
      - {series: 'cortado_stream_stalled_seconds{cluster="bad", job="cortado", instance="b", stream="events", cause="full"}', values: '0+0x6 30+30x20'}
      - {series: 'cortado_stream_stalled_seconds{cluster="well", job="cortado", instance="w", stream="events", cause="publishing"}', values: '0+0x4 40 0+0x30'}
    promql_expr_test:
      - expr: count by (cluster, cause) (ALERTS{alertname="CortadoStreamStalled", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, cause) (ALERTS{alertname="CortadoStreamStalled", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{cluster="bad", cause="full"}', value: 1}]

  # A window that waits for a moment is no alert.
  - interval: 30s
    input_series:
      - {series: 'cortado_stream_window_overdue_seconds{cluster="bad", job="cortado", instance="b", stream="events"}', values: '0+0x6 30+30x20'}
      - {series: 'cortado_stream_window_overdue_seconds{cluster="bad", job="cortado", instance="c", stream="clicks"}', values: '0.2+0x40'}
      - {series: 'cortado_stream_window_overdue_seconds{cluster="well", job="cortado", instance="w", stream="events"}', values: '0+0x4 70 0+0x30'}
    promql_expr_test:
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamWindowsOverdue", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamWindowsOverdue", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{labels: '{cluster="bad", stream="events"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="bad", job="cortado", instance="b", stream="events", le="1"}', values: '0+0x80'}
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="bad", job="cortado", instance="b", stream="events", le="10"}', values: '0+50x80'}
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="bad", job="cortado", instance="b", stream="events", le="30"}', values: '0+100x80'}
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="bad", job="cortado", instance="b", stream="events", le="+Inf"}', values: '0+100x80'}
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="well", job="cortado", instance="w", stream="events", le="1"}', values: '0+90x80'}
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="well", job="cortado", instance="w", stream="events", le="10"}', values: '0+100x80'}
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="well", job="cortado", instance="w", stream="events", le="30"}', values: '0+100x80'}
      - {series: 'cortado_stream_window_close_seconds_bucket{cluster="well", job="cortado", instance="w", stream="events", le="+Inf"}', values: '0+100x80'}
    promql_expr_test:
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamWindowsSlow", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamWindowsSlow", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{cluster="bad", stream="events"}', value: 1}]

  # A gap that is filled at once is no alert.
  - interval: 30s
    input_series:
      - {series: 'cortado_stream_publishers{cluster="bad", job="cortado", instance="b", stream="events", state="gap"}', values: '0+0x4 1+0x20'}
      - {series: 'cortado_stream_publishers{cluster="well", job="cortado", instance="w", stream="events", state="gap"}', values: '0 1 0 1 0 0+0x30'}
      - {series: 'cortado_stream_publishers{cluster="well", job="cortado", instance="w", stream="events", state="idle"}', values: '2+0x30'}
    promql_expr_test:
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamPublisherGap", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamPublisherGap", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{cluster="bad", stream="events"}', value: 1}]

  # The first dead letter is an alert, also in a new stream. Old ones are none.
  - interval: 30s
    input_series:
      - {series: 'cortado_stream_events{cluster="bad", job="cortado", instance="b", stream="events", outcome="dead"}', values: '0+0x50 1+0x50'}
      - {series: 'cortado_stream_events{cluster="new", job="cortado", instance="n", stream="events", outcome="dead"}', values: '1+0x100'}
      - {series: 'cortado_stream_events{cluster="well", job="cortado", instance="w", stream="events", outcome="dead"}', values: '0+0x100'}
    promql_expr_test:
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamDeadLetters", alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{cluster="new", stream="events"}', value: 1}]
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamDeadLetters", alertstate="firing"})
        eval_time: 24m
        exp_samples: []
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamDeadLetters", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{cluster="bad", stream="events"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'cortado_stream_events{cluster="bad", job="cortado", instance="b", stream="events", outcome="retired"}', values: '4+0x10 9+0x60'}
      - {series: 'cortado_stream_events{cluster="well", job="cortado", instance="w", stream="events", outcome="retired"}', values: '4+0x70'}
    promql_expr_test:
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamEventsTooLate", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, stream) (ALERTS{alertname="CortadoStreamEventsTooLate", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{cluster="bad", stream="events"}', value: 1}]

  # A new coordinator starts to count at 0.
  - interval: 30s
    input_series:
      - {series: 'cortado_stream_webhook_rows{cluster="bad", job="cortado", instance="b", stream="events", output="alerts.anomaly", outcome="failed"}', values: '0+0x10 3+0x60'}
      - {series: 'cortado_stream_webhook_rows{cluster="well", job="cortado", instance="w", stream="events", output="alerts.anomaly", outcome="failed"}', values: '3+0x5 0+0x60'}
      - {series: 'cortado_stream_webhook_rows{cluster="well", job="cortado", instance="w", stream="events", output="alerts.anomaly", outcome="delivered"}', values: '0+3x60'}
    promql_expr_test:
      - expr: count by (cluster, stream, output) (ALERTS{alertname="CortadoWebhookRowsFail", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, stream, output) (ALERTS{alertname="CortadoWebhookRowsFail", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{cluster="bad", stream="events", output="alerts.anomaly"}', value: 1}]

  # A webhook that takes rows may have some that wait.
  - interval: 30s
    input_series:
      - {series: 'cortado_stream_webhook_rows{cluster="bad", job="cortado", instance="b", stream="events", output="alerts.anomaly", outcome="waiting"}', values: '0+0x10 5+1x60'}
      - {series: 'cortado_stream_webhook_rows{cluster="bad", job="cortado", instance="b", stream="events", output="alerts.anomaly", outcome="delivered"}', values: '0+5x10 50+0x60'}
      - {series: 'cortado_stream_webhook_rows{cluster="well", job="cortado", instance="w", stream="events", output="alerts.anomaly", outcome="waiting"}', values: '16+0x70'}
      - {series: 'cortado_stream_webhook_rows{cluster="well", job="cortado", instance="w", stream="events", output="alerts.anomaly", outcome="delivered"}', values: '0+5x70'}
    promql_expr_test:
      - expr: count by (cluster, stream, output) (ALERTS{alertname="CortadoWebhookStalls", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (cluster, stream, output) (ALERTS{alertname="CortadoWebhookStalls", alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: '{cluster="bad", stream="events", output="alerts.anomaly"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'process_resident_memory_bytes{cluster="bad", job="cortado", instance="b"}', values: '1073741824+0x4 9663676416+0x60'}
      - {series: 'process_resident_memory_bytes{cluster="well", job="cortado", instance="w"}', values: '1073741824+0x4 9663676416+0x10 4294967296+0x60'}
      - {series: 'process_resident_memory_bytes{cluster="well", job="cortado", instance="x"}', values: '9663676416+0x60'}
      - {series: 'process_resident_memory_bytes{job="other", instance="o"}', values: '106300440576+0x60'}
      - {series: 'cortado_memory_limit_bytes{cluster="bad", job="cortado", instance="b"}', values: '10737418240+0x80'}
      - {series: 'cortado_memory_limit_bytes{cluster="well", job="cortado", instance="w"}', values: '10737418240+0x80'}
      - {series: 'cortado_memory_limit_bytes{cluster="well", job="cortado", instance="x"}', values: '17179869184+0x80'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoMemoryHigh", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoMemoryHigh", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # Outputs may fill their part: the youngest job gives its own back.
  - interval: 30s
    input_series:
      - {series: 'cortado_job_memory_bytes{cluster="bad", job="cortado", instance="b", part="plans"}', values: '100+0x4 1950+0x60'}
      - {series: 'cortado_job_memory_limit_bytes{cluster="bad", job="cortado", instance="b", part="plans"}', values: '2000+0x80'}
      - {series: 'cortado_job_memory_bytes{cluster="well", job="cortado", instance="w", part="plans"}', values: '1500+0x80'}
      - {series: 'cortado_job_memory_limit_bytes{cluster="well", job="cortado", instance="w", part="plans"}', values: '2000+0x80'}
      - {series: 'cortado_job_memory_bytes{cluster="well", job="cortado", instance="w", part="outputs"}', values: '999+0x80'}
      - {series: 'cortado_job_memory_limit_bytes{cluster="well", job="cortado", instance="w", part="outputs"}', values: '1000+0x80'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoJobMemoryFull", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoJobMemoryFull", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  - interval: 30s
    input_series:
      - {series: 'process_open_fds{cluster="bad", job="cortado", instance="b"}', values: '40+0x4 900+0x60'}
      - {series: 'process_open_fds{cluster="well", job="cortado", instance="w"}', values: '900+0x60'}
      - {series: 'process_open_fds{job="other", instance="o"}', values: '9000+0x60'}
      - {series: 'process_max_fds{cluster="bad", job="cortado", instance="b"}', values: '1024+0x80'}
      - {series: 'process_max_fds{cluster="well", job="cortado", instance="w"}', values: '65536+0x80'}
      - {series: 'process_max_fds{job="other", instance="o"}', values: '9001+0x80'}
    promql_expr_test:
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoFilesHigh", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, instance) (ALERTS{alertname="CortadoFilesHigh", alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{cluster="bad", instance="b"}', value: 1}]

  # The clock starts at 0. After 5 minutes, the authority has 21 days left; `well` renews its certificate before that.
  - interval: 30s
    input_series:
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="bad", instance="b", certificate="peer_ca"}', values: '1814700+0x20'}
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="bad", instance="b", certificate="node"}', values: '9000000+0x20'}
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="bad", instance="expired", certificate="http"}', values: '_x11 1+0x9'}
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="well", instance="w", certificate="node"}', values: '1814700+0x8 9000000+0x11'}
    promql_expr_test:
      - expr: count by (cluster, certificate) (ALERTS{alertname="CortadoCertificateExpiresSoon", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, certificate) (ALERTS{alertname="CortadoCertificateExpiresSoon", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{cluster="bad", certificate="peer_ca"}', value: 1}, {labels: '{cluster="bad", certificate="http"}', value: 1}]

  # The clock starts at 0. After 5 minutes, the authority has 3 days left; `well` renews its certificate before that.
  - interval: 30s
    input_series:
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="bad", instance="b", certificate="peer_ca"}', values: '259500+0x20'}
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="bad", instance="b", certificate="node"}', values: '9000000+0x20'}
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="bad", instance="expired", certificate="http"}', values: '_x11 1+0x9'}
      - {series: 'cortado_certificate_expiry_timestamp_seconds{cluster="well", instance="w", certificate="node"}', values: '259500+0x8 9000000+0x11'}
    promql_expr_test:
      - expr: count by (cluster, certificate) (ALERTS{alertname="CortadoCertificateExpiresNow", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (cluster, certificate) (ALERTS{alertname="CortadoCertificateExpiresNow", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{labels: '{cluster="bad", certificate="peer_ca"}', value: 1}, {labels: '{cluster="bad", certificate="http"}', value: 1}]
