notes: ['cib.xml:\d+: rsc_defaults: resources are stopped by default', 'st is stopped \(target-role\), so Pacemaker does not fence with it']
without: [is-managed, maintenance, record-pending, watchdog-timeout]
