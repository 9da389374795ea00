PRAGMA user_version = 0;
BEGIN TRANSACTION;
CREATE TABLE episode (
    number INTEGER PRIMARY KEY, schedule TEXT NOT NULL, begun TEXT NOT NULL, outcome TEXT, seconds REAL);
INSERT INTO "episode" VALUES(0,'fenceline: 1.0.0
topology: haproxy-keepalived
service: web
topology_key: 088d89290f4c
driver: virtual
seed: 3837994261
profile: power
mode: survivable
length: 30s
probe_interval: 100ms
actions:
- {fault: slow-boot, with: {node: the node that serves now}, at: 900ms, for: 1.1s}
','2027-01-05T11:53:43+00:00','{"verdict": "PASS", "reason": "all applicable invariants hold (23 of 35 checks do not apply); exemptions used: VRRP handover, failback", "violated": [], "folder": "/tmp/project/reports/chaos/night/episodes/00000/run-3837994261", "confirmed": 1, "hits": [["steady", "cpu-slow", "serves", ""]], "trace": ["steady", "taking over: daemon", "taking over: vip", "taking over: daemon", "steady"], "failovers": [[1.435555246, true]], "redundancy": [12.674317694, true], "seconds": 23.872505882, "violations": [], "harness_error": "", "full_folder": ""}',23.872505882);
INSERT INTO "episode" VALUES(1,'fenceline: 1.0.0
topology: haproxy-keepalived
service: web
topology_key: 088d89290f4c
driver: virtual
seed: 813460573
boot_seed: 3837994261
profile: power
mode: survivable
length: 30s
probe_interval: 100ms
actions:
- {fault: power-off, with: {node: lb1}, at: 800ms, for: 5.2s}
','2027-01-05T11:53:46+00:00','{"verdict": "FAIL", "reason": "failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s", "violated": ["failover budget"], "folder": "/tmp/project/reports/chaos/night/episodes/00001/run-813460573", "confirmed": 2, "hits": [["steady", "process-exhaustion", "stands by", ""], ["steady", "service-hang", "serves", "process-exhaustion"]], "trace": ["steady", "taking over: daemon"], "failovers": [[10.509, false]], "redundancy": null, "seconds": 20.482108585, "violations": [{"invariant": "failover budget", "kind": "never-returned", "suspects": ["process-exhaustion node=standby", "service-hang node=active service=web"], "service": "web", "nodes": [], "after_safety_violation": false, "incident": 1}], "harness_error": "", "full_folder": ""}',20.482108585);
INSERT INTO "episode" VALUES(2,'fenceline: 1.0.0
topology: haproxy-keepalived
service: web
topology_key: 088d89290f4c
driver: virtual
seed: 779603735
boot_seed: 3837994261
profile: power
mode: survivable
length: 30s
probe_interval: 100ms
actions:
- {fault: reboot, with: {node: the node that serves now}, at: 1.9s, for: 4.1s}
','2027-01-05T11:53:47+00:00','{"verdict": "PASS", "reason": "all applicable invariants hold (23 of 35 checks do not apply); exemptions used: VRRP handover, failback", "violated": [], "folder": "/tmp/project/reports/chaos/night/episodes/00002/run-779603735", "confirmed": 1, "hits": [["steady", "cpu-slow", "serves", ""]], "trace": ["steady", "taking over: daemon", "taking over: vip", "taking over: daemon", "steady"], "failovers": [[1.435555246, true]], "redundancy": [12.674317694, true], "seconds": 23.872505882, "violations": [], "harness_error": "", "full_folder": ""}',23.872505882);
CREATE TABLE fact (name TEXT PRIMARY KEY, value TEXT NOT NULL);
INSERT INTO "fact" VALUES('plan','79a9c29e97b6');
INSERT INTO "fact" VALUES('spent','4.191307206000033');
CREATE TABLE worker_time (number INTEGER PRIMARY KEY, seconds REAL NOT NULL);
INSERT INTO "worker_time" VALUES(0,2.71920182799999565759e+00);
INSERT INTO "worker_time" VALUES(1,6.49970813999971142038e-01);
INSERT INTO "worker_time" VALUES(2,9.0400030999944647192e-02);
COMMIT;
