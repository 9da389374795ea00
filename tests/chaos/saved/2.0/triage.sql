PRAGMA user_version = 0;
BEGIN TRANSACTION;
CREATE TABLE episode (
    number INTEGER PRIMARY KEY, schedule TEXT NOT NULL, begun TEXT NOT NULL, outcome TEXT, seconds REAL);
INSERT INTO "episode" VALUES(0,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
topology_key: e834110559dc
driver: virtual
seed: 2494903815
profile: basic
mode: survivable
length: 60s
probe_interval: 100ms
actions:
- {fault: power-off, with: {node: the node that serves now}, at: 2s}
','2027-01-05T11:53:58+00:00','{"verdict": "FAIL", "reason": "failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s", "violated": ["failover budget"], "folder": "/tmp/project/reports/chaos/night/triage/episodes/00000/run-2494903815", "confirmed": 2, "hits": [["steady", "process-exhaustion", "stands by", ""], ["steady", "service-hang", "serves", "process-exhaustion"]], "trace": ["steady", "taking over: daemon"], "failovers": [[10.509, false]], "redundancy": null, "seconds": 20.482108585, "findings": [{"violations": [{"invariant": "failover budget", "kind": "never-returned", "seconds": 10.509}], "cause": "monitor-slow", "is_symptom": true, "faults": ["process-exhaustion node=standby", "service-hang node=active service=web"], "explanation": ["web was down from 9.973 s to the end: at least 10.509 s, budget 10 s.", "Cause: for 10.5 s, lb1 stayed master, because no check had noticed the fault (service-hang node=lb1 service=web)."], "changes": [], "topology": ""}], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 10.509, "error_s": 0.008, "phases": [["detect", 0.0], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.0], ["service", 0.0], ["no reply", 10.509]], "needed_healing": true}, "reaction": null, "starved_s": 0.0}',20.482108585);
INSERT INTO "episode" VALUES(1,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
topology_key: e834110559dc
driver: virtual
seed: 142540963
profile: basic
mode: survivable
length: 60s
probe_interval: 100ms
actions:
- {fault: power-off, with: {node: the node that serves now}, at: 2s}
','2027-01-05T11:54:01+00:00','{"verdict": "FAIL", "reason": "failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s", "violated": ["failover budget"], "folder": "/tmp/project/reports/chaos/night/triage/episodes/00001/run-142540963", "confirmed": 2, "hits": [["steady", "process-exhaustion", "stands by", ""], ["steady", "service-hang", "serves", "process-exhaustion"]], "trace": ["steady", "taking over: daemon"], "failovers": [[10.509, false]], "redundancy": null, "seconds": 20.482108585, "findings": [{"violations": [{"invariant": "failover budget", "kind": "never-returned", "seconds": 10.509}], "cause": "monitor-slow", "is_symptom": true, "faults": ["process-exhaustion node=standby", "service-hang node=active service=web"], "explanation": ["web was down from 9.973 s to the end: at least 10.509 s, budget 10 s.", "Cause: for 10.5 s, lb1 stayed master, because no check had noticed the fault (service-hang node=lb1 service=web)."], "changes": [], "topology": ""}], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 10.509, "error_s": 0.008, "phases": [["detect", 0.0], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.0], ["service", 0.0], ["no reply", 10.509]], "needed_healing": true}, "reaction": null, "starved_s": 0.0}',20.482108585);
INSERT INTO "episode" VALUES(2,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
topology_key: e834110559dc
driver: virtual
seed: 2602056584
profile: basic
mode: survivable
length: 60s
probe_interval: 100ms
actions:
- {fault: power-off, with: {node: the node that serves now}, at: 2s}
','2027-01-05T11:54:02+00:00','{"verdict": "FAIL", "reason": "failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s", "violated": ["failover budget"], "folder": "/tmp/project/reports/chaos/night/triage/episodes/00002/run-2602056584", "confirmed": 2, "hits": [["steady", "process-exhaustion", "stands by", ""], ["steady", "service-hang", "serves", "process-exhaustion"]], "trace": ["steady", "taking over: daemon"], "failovers": [[10.509, false]], "redundancy": null, "seconds": 20.482108585, "findings": [{"violations": [{"invariant": "failover budget", "kind": "never-returned", "seconds": 10.509}], "cause": "monitor-slow", "is_symptom": true, "faults": ["process-exhaustion node=standby", "service-hang node=active service=web"], "explanation": ["web was down from 9.973 s to the end: at least 10.509 s, budget 10 s.", "Cause: for 10.5 s, lb1 stayed master, because no check had noticed the fault (service-hang node=lb1 service=web)."], "changes": [], "topology": ""}], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 10.509, "error_s": 0.008, "phases": [["detect", 0.0], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.0], ["service", 0.0], ["no reply", 10.509]], "needed_healing": true}, "reaction": null, "starved_s": 0.0}',20.482108585);
CREATE TABLE fact (name TEXT PRIMARY KEY, value TEXT NOT NULL);
INSERT INTO "fact" VALUES('plan','e2efdd7db924');
INSERT INTO "fact" VALUES('spent','4.857577434999939');
CREATE TABLE worker_time (number INTEGER PRIMARY KEY, seconds REAL NOT NULL);
INSERT INTO "worker_time" VALUES(0,3.18927588799999739421e+00);
INSERT INTO "worker_time" VALUES(1,2.76777450000054159318e-01);
INSERT INTO "worker_time" VALUES(2,2.71344827000007171591e-01);
COMMIT;
