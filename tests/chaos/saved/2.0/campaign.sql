PRAGMA user_version = 0;
BEGIN TRANSACTION;
CREATE TABLE episode (
    number INTEGER PRIMARY KEY, schedule TEXT NOT NULL, begun TEXT NOT NULL, outcome TEXT, seconds REAL);
INSERT INTO "episode" VALUES(0,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
topology_key: e834110559dc
driver: virtual
seed: 3837994261
profile: power
mode: survivable
length: 30s
probe_interval: 100ms
actions:
- {fault: reset, with: {node: lb1}, at: 500ms, for: 1.5s}
','2027-01-05T11:53:53+00:00','{"verdict": "PASS", "reason": "all applicable invariants hold (25 of 37 checks do not apply); not required for a part of the run: \"single VIP owner\", \"fence before takeover\", \"moved only for cause\"", "violated": [], "folder": "/tmp/project/reports/chaos/night/episodes/00000/run-3837994261", "confirmed": 1, "hits": [["steady", "cpu-slow", "serves", ""]], "trace": ["steady", "taking over: daemon", "taking over: vip", "taking over: daemon", "steady"], "failovers": [[1.435555246, true]], "redundancy": [12.674317694, true], "seconds": 23.872505882, "findings": [], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 1.435555246, "error_s": 0.076410623, "phases": [["detect", 0.660832834], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.002292769], ["service", 0.0], ["first reply", 0.772429643]], "needed_healing": false}, "reaction": {"action": 0, "text": "lb2 took 192.168.71.200"}, "starved_s": 0.0}',23.872505882);
INSERT INTO "episode" VALUES(1,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
topology_key: e834110559dc
driver: virtual
seed: 813460573
boot_seed: 3837994261
profile: basic
mode: survivable
length: 60s
probe_interval: 100ms
actions:
- {fault: power-off, with: {node: the node that serves now}, at: 2s}
','2027-01-05T11:53:56+00:00','{"verdict": "FAIL", "reason": "failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s", "violated": ["failover budget"], "folder": "/tmp/project/reports/chaos/night/episodes/00001/run-813460573", "confirmed": 2, "hits": [["steady", "process-exhaustion", "stands by", ""], ["steady", "service-hang", "serves", "process-exhaustion"]], "trace": ["steady", "taking over: daemon"], "failovers": [[10.509, false]], "redundancy": null, "seconds": 20.482108585, "findings": [{"violations": [{"invariant": "failover budget", "kind": "never-returned", "seconds": 10.509}], "cause": "monitor-slow", "is_symptom": true, "faults": ["process-exhaustion node=standby", "service-hang node=active service=web"], "explanation": ["web was down from 9.973 s to the end: at least 10.509 s, budget 10 s.", "Cause: for 10.5 s, lb1 stayed master, because no check had noticed the fault (service-hang node=lb1 service=web)."], "changes": [], "topology": ""}], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 10.509, "error_s": 0.008, "phases": [["detect", 0.0], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.0], ["service", 0.0], ["no reply", 10.509]], "needed_healing": true}, "reaction": null, "starved_s": 0.0}',20.482108585);
INSERT INTO "episode" VALUES(2,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
topology_key: e834110559dc
driver: virtual
seed: 779603735
boot_seed: 3837994261
profile: power
mode: survivable
length: 30s
probe_interval: 100ms
actions:
- {fault: power-off, with: {node: www1}, at: 700ms, for: 1.5s}
','2027-01-05T11:53:57+00:00','{"verdict": "FAIL", "reason": "failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s", "violated": ["failover budget"], "folder": "/tmp/project/reports/chaos/night/episodes/00002/run-779603735", "confirmed": 2, "hits": [["steady", "process-exhaustion", "stands by", ""], ["steady", "service-hang", "serves", "process-exhaustion"]], "trace": ["steady", "taking over: daemon"], "failovers": [[10.509, false]], "redundancy": null, "seconds": 20.482108585, "findings": [{"violations": [{"invariant": "failover budget", "kind": "never-returned", "seconds": 10.509}], "cause": "monitor-slow", "is_symptom": true, "faults": ["process-exhaustion node=standby", "service-hang node=active service=web"], "explanation": ["web was down from 9.973 s to the end: at least 10.509 s, budget 10 s.", "Cause: for 10.5 s, lb1 stayed master, because no check had noticed the fault (service-hang node=lb1 service=web)."], "changes": [], "topology": ""}], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 10.509, "error_s": 0.008, "phases": [["detect", 0.0], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.0], ["service", 0.0], ["no reply", 10.509]], "needed_healing": true}, "reaction": null, "starved_s": 0.0}',20.482108585);
CREATE TABLE fact (name TEXT PRIMARY KEY, value TEXT NOT NULL);
INSERT INTO "fact" VALUES('plan','79a9c29e97b6');
INSERT INTO "fact" VALUES('spent','4.891524211999922');
CREATE TABLE worker_time (number INTEGER PRIMARY KEY, seconds REAL NOT NULL);
INSERT INTO "worker_time" VALUES(0,3.20955347300002813426e+00);
INSERT INTO "worker_time" VALUES(1,6.34278217999963089823e-01);
INSERT INTO "worker_time" VALUES(2,1.96566566000001330394e-01);
COMMIT;
