PRAGMA user_version = 1;
BEGIN TRANSACTION;
CREATE TABLE accepted (name TEXT, begun TEXT, host TEXT, PRIMARY KEY (name, begun, host));
CREATE TABLE budget (run INTEGER PRIMARY KEY REFERENCES run(id) ON DELETE CASCADE, seconds REAL NOT NULL);
INSERT INTO "budget" VALUES(1,10.0);
INSERT INTO "budget" VALUES(2,10.0);
INSERT INTO "budget" VALUES(3,10.0);
CREATE TABLE build (
    run INTEGER PRIMARY KEY REFERENCES run(id) ON DELETE CASCADE, build TEXT NOT NULL, build_number TEXT NOT NULL,
    is_seeded INTEGER NOT NULL);
INSERT INTO "build" VALUES(1,'','',0);
INSERT INTO "build" VALUES(2,'','',0);
INSERT INTO "build" VALUES(3,'','',0);
CREATE TABLE chaos_episode (
    id INTEGER PRIMARY KEY, folder TEXT NOT NULL UNIQUE, begun TEXT NOT NULL, topology TEXT NOT NULL,
    profile TEXT NOT NULL, seed INTEGER NOT NULL, schedule TEXT NOT NULL, verdict TEXT NOT NULL, trace TEXT NOT NULL);
INSERT INTO "chaos_episode" VALUES(1,'/tmp/project/reports/chaos/night/episodes/00000/run-3837994261','2027-01-05T11:53:56+00:00','haproxy-keepalived','power',3837994261,'94c1d08b95c6','PASS','steady > taking over: daemon > taking over: vip > taking over: daemon > steady');
INSERT INTO "chaos_episode" VALUES(2,'/tmp/project/reports/chaos/night/episodes/00001/run-813460573','2027-01-05T11:53:57+00:00','haproxy-keepalived','basic',813460573,'48f06c45ac1a','FAIL','steady > taking over: daemon');
INSERT INTO "chaos_episode" VALUES(3,'/tmp/project/reports/chaos/night/episodes/00002/run-779603735','2027-01-05T11:53:57+00:00','haproxy-keepalived','power',779603735,'d207ded0e6df','FAIL','steady > taking over: daemon');
CREATE TABLE chaos_finding (id TEXT PRIMARY KEY, record TEXT NOT NULL);
INSERT INTO "chaos_finding" VALUES('be394012fd','{"finding":{"violations":[{"invariant":"failover budget","kind":"never-returned","seconds":10.509}],"cause":"monitor-slow","is_symptom":true,"faults":["process-exhaustion node=standby","service-hang node=active service=web"],"explanation":["web was down from 9.973 s to the end: at least 10.509 s, budget 10 s.","Cause: for 10.5 s, lb1 stayed master, because no check had noticed the fault (service-hang node=lb1 service=web)."],"topology":"haproxy-keepalived"},"first_seen":"2027-01-05T11:53:56+00:00","last_seen":"2027-01-05T11:53:57+00:00","reproducer":{"fenceline":"2.0.0","topology":"haproxy-keepalived","service":"web","topology_key":"e834110559dc","driver":"virtual","seed":813460573,"boot_seed":3837994261,"profile":"basic","mode":"survivable","length":"60s","probe_interval":"100ms","actions":[{"fault":"power-off","with":{"node":"the node that serves now"},"at":"2s"}]}}');
CREATE TABLE chaos_injection (
    episode INTEGER NOT NULL REFERENCES chaos_episode(id) ON DELETE CASCADE,
    state TEXT NOT NULL, fault TEXT NOT NULL, role TEXT NOT NULL, beside TEXT NOT NULL);
INSERT INTO "chaos_injection" VALUES(1,'steady','cpu-slow','serves','');
INSERT INTO "chaos_injection" VALUES(2,'steady','process-exhaustion','stands by','');
INSERT INTO "chaos_injection" VALUES(2,'steady','service-hang','serves','process-exhaustion');
INSERT INTO "chaos_injection" VALUES(3,'steady','process-exhaustion','stands by','');
INSERT INTO "chaos_injection" VALUES(3,'steady','service-hang','serves','process-exhaustion');
CREATE TABLE gate (name TEXT, begun TEXT, host TEXT, verdict TEXT, PRIMARY KEY (name, begun, host));
CREATE TABLE outage (
    run INTEGER NOT NULL REFERENCES run(id) ON DELETE CASCADE, number INTEGER NOT NULL, service TEXT NOT NULL,
    seconds REAL NOT NULL, plus_minus REAL NOT NULL, finished INTEGER NOT NULL, phases TEXT NOT NULL,
    PRIMARY KEY (run, number));
INSERT INTO "outage" VALUES(1,0,'web',1.435555246,0.076410623,1,'[["detect", 0.660832834, 0.054984459], ["quorum", 0.0, 0.0], ["stop", 0.0, 0.0], ["fence", 0.0, 0.0], ["decide", 0.0, 0.0], ["storage", 0.0, 0.0], ["vip", 0.002292769, 0.04], ["service", 0.0, 0.0], ["first reply", 0.772429643, 0.061426164000000005]]');
INSERT INTO "outage" VALUES(2,0,'web',10.509,0.008,0,'[["detect", 0.0, 0.0], ["quorum", 0.0, 0.0], ["stop", 0.0, 0.0], ["fence", 0.0, 0.0], ["decide", 0.0, 0.0], ["storage", 0.0, 0.0], ["vip", 0.0, 0.0], ["service", 0.0, 0.0], ["no reply", 10.509, 0.008]]');
INSERT INTO "outage" VALUES(3,0,'web',10.509,0.008,0,'[["detect", 0.0, 0.0], ["quorum", 0.0, 0.0], ["stop", 0.0, 0.0], ["fence", 0.0, 0.0], ["decide", 0.0, 0.0], ["storage", 0.0, 0.0], ["vip", 0.0, 0.0], ["service", 0.0, 0.0], ["no reply", 10.509, 0.008]]');
CREATE TABLE run (
    id INTEGER PRIMARY KEY, folder TEXT NOT NULL UNIQUE, begun TEXT NOT NULL, scenario TEXT NOT NULL,
    origin TEXT NOT NULL, topology TEXT NOT NULL, topology_key TEXT NOT NULL, driver TEXT NOT NULL, host TEXT NOT NULL,
    kernel TEXT NOT NULL, versions TEXT NOT NULL, seed INTEGER, verdict TEXT NOT NULL, reason TEXT NOT NULL,
    outage REAL NOT NULL, plus_minus REAL NOT NULL, seconds REAL NOT NULL, name TEXT NOT NULL);
INSERT INTO "run" VALUES(1,'/tmp/project/reports/chaos/night/episodes/00000/run-3837994261','2027-01-05T11:53:56+00:00','chaos: power','fenceline chaos nightly, episode 0','haproxy-keepalived','00cd6cd0d708dd3e','virtual','','6.1','{}',3837994261,'PASS','all applicable invariants hold (25 of 37 checks do not apply); not required for a part of the run: "single VIP owner", "fence before takeover", "moved only for cause"',1.435555246,0.076410623,23.872505882,'run-3837994261');
INSERT INTO "run" VALUES(2,'/tmp/project/reports/chaos/night/episodes/00001/run-813460573','2027-01-05T11:53:57+00:00','chaos: power','fenceline chaos nightly, episode 1','haproxy-keepalived','00cd6cd0d708dd3e','virtual','','6.1','{}',813460573,'FAIL','failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s',10.509,0.008,20.482108585,'run-813460573');
INSERT INTO "run" VALUES(3,'/tmp/project/reports/chaos/night/episodes/00002/run-779603735','2027-01-05T11:53:57+00:00','chaos: power','fenceline chaos nightly, episode 2','haproxy-keepalived','00cd6cd0d708dd3e','virtual','','6.1','{}',779603735,'FAIL','failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s',10.509,0.008,20.482108585,'run-779603735');
CREATE TABLE settings (topology_key TEXT PRIMARY KEY, settings TEXT NOT NULL);
INSERT INTO "settings" VALUES('00cd6cd0d708dd3e','{"name": "haproxy-keepalived", "attached": "False", "limits.0.reason": "(text 7326)", "limits.0.faults.0": "split", "limits.0.faults.1": "hang", "limits.0.faults.2": "stun", "limits.0.faults.3": "stun-again", "limits.0.faults.4": "cpu-overload", "limits.0.faults.5": "cpu-slow", "limits.0.faults.6": "memory-pressure", "limits.0.faults.7": "daemon-kill", "limits.0.faults.8": "daemon-hang", "limits.0.faults.9": "daemon-respawn-loop", "guest.release": "bookworm", "journal": "volatile", "nodes.lb1.role": "cluster", "nodes.lb1.votes": "1", "nodes.lb1.memory": "268435456", "nodes.lb1.cpu_slowdown": "1.0", "nodes.lb2.role": "cluster", "nodes.lb2.votes": "1", "nodes.lb2.memory": "268435456", "nodes.lb2.cpu_slowdown": "1.0", "nodes.www1.role": "real-server", "nodes.www1.votes": "1", "nodes.www1.memory": "268435456", "nodes.www1.cpu_slowdown": "1.0", "nodes.www2.role": "real-server", "nodes.www2.votes": "1", "nodes.www2.memory": "268435456", "nodes.www2.cpu_slowdown": "1.0", "networks.heartbeat.role": "heartbeat", "networks.heartbeat.subnet": "10.76.1.0/24", "networks.service.role": "service", "networks.service.subnet": "192.168.71.0/24", "networks.management.role": "management", "networks.management.subnet": "10.76.4.0/24", "stack.kind": "keepalived", "stack.start": "boot", "stack.advert_interval": "200ms", "stack.transport": "multicast", "stack.adverts_on": "service", "stack.check_interval": "1s", "stack.check": "script", "stack.check_weight": "0", "stack.preempt_delay": "0ms", "stack.track_scripts.answers.script": "(text 4280)", "stack.track_scripts.answers.interval": "1s", "stack.track_scripts.answers.fall": "2", "stack.track_scripts.answers.rise": "1", "stack.track_scripts.answers.weight": "0", "stack.extra.global_defs.vrrp_garp_master_delay": "1", "stack.extra.haproxy.default-server": "(text f06c)", "stack.extra.haproxy.retries": "1", "stack.extra.haproxy.option": "(text 4ace)", "stack.extra.haproxy.timeout connect": "500ms", "stack.extra.haproxy.timeout client": "5s", "stack.extra.haproxy.timeout server": "2s", "stack.extra.text": "", "stack.router_id_first": "51", "fencing.method": "none", "fencing.bmc_supply": "own", "fencing.action": "reboot", "fencing.delay_max": "0ms", "fencing.priority_delay": "0ms", "fencing.timeout": "60s", "fencing.monitor_interval": "0ms", "services.web.group.0.kind": "vip", "services.web.group.0.address": "192.168.71.200", "services.web.group.0.monitor": "5s", "services.web.group.1.kind": "daemon", "services.web.group.1.name": "haproxy", "services.web.group.1.agent": "ocf:heartbeat:nginx", "services.web.group.1.port": "80", "services.web.group.1.sync": "True", "services.web.group.1.real_servers.0": "www1", "services.web.group.1.real_servers.1": "www2", "services.web.group.1.grace": "90s", "services.web.group.1.monitor": "1s", "services.web.group.1.deep_monitor": "0ms", "services.web.active": "one", "services.web.domain.nodes.0": "lb1", "services.web.domain.nodes.1": "lb2", "services.web.domain.ordered": "True", "services.web.domain.restricted": "False", "services.web.domain.failback": "True", "services.web.failover_budget": "10s", "services.web.recovery": "restart", "survivor": "any", "hardware": "server", "boot_deadline": "120s", "form_deadline": "120s"}');
CREATE INDEX run_key ON run (topology, scenario, driver, begun);
CREATE INDEX chaos_injection_what ON chaos_injection (state, fault, role);
COMMIT;
