PRAGMA user_version = 0;
BEGIN TRANSACTION;
CREATE TABLE episode (
    number INTEGER PRIMARY KEY, schedule TEXT NOT NULL, begun TEXT NOT NULL, outcome TEXT, seconds REAL);
INSERT INTO "episode" VALUES(0,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
changes:
  hardware: virtual-machine
topology_key: b9ad0802d523
driver: virtual
seed: 1
profile: network
mode: survivable
length: 20s
full_length: true
probe_interval: 100ms
actions:
- {fault: vip-removed, with: {node: the node that serves now, service: web}, at: 600ms, for: 5.5s}
- {fault: firewall, with: {node: lb2, networks: [management], way: out}, after: node lb1 boots, delay: 2s, for: 1.3s}
','2027-01-05T11:54:03+00:00','{"verdict": "PASS", "reason": "all applicable invariants hold (25 of 37 checks do not apply); not required for a part of the run: \"single VIP owner\", \"fence before takeover\", \"moved only for cause\"", "violated": [], "folder": "/tmp/project/sweep/episodes/00000/run-1", "confirmed": 1, "hits": [["steady", "cpu-slow", "serves", ""]], "trace": ["steady", "taking over: daemon", "taking over: vip", "taking over: daemon", "steady"], "failovers": [[1.435555246, true]], "redundancy": [12.674317694, true], "seconds": 23.872505882, "findings": [], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 1.435555246, "error_s": 0.076410623, "phases": [["detect", 0.660832834], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.002292769], ["service", 0.0], ["first reply", 0.772429643]], "needed_healing": false}, "reaction": {"action": 0, "text": "lb2 took 192.168.71.200"}, "starved_s": 0.0}',23.872505882);
INSERT INTO "episode" VALUES(1,'fenceline: 2.0.0
topology: haproxy-keepalived
service: web
changes:
  hardware: virtual-machine
topology_key: b9ad0802d523
driver: virtual
seed: 1
profile: network
mode: survivable
length: 20s
full_length: true
probe_interval: 100ms
actions:
- {fault: vip-removed, with: {node: the node that serves now, service: web}, at: 600ms, for: 5.5s}
- {fault: firewall, with: {node: lb2, networks: [management], way: out}, after: node lb1 boots, delay: 2s, for: 1.3s}
- {fault: hang, with: {node: lb1}, at: 8.300001s}
','2027-01-05T11:54:07+00:00','{"verdict": "PASS", "reason": "all applicable invariants hold (25 of 37 checks do not apply); not required for a part of the run: \"single VIP owner\", \"fence before takeover\", \"moved only for cause\"", "violated": [], "folder": "/tmp/project/sweep/episodes/00001/run-1", "confirmed": 1, "hits": [["steady", "cpu-slow", "serves", ""]], "trace": ["steady", "taking over: daemon", "taking over: vip", "taking over: daemon", "steady"], "failovers": [[1.435555246, true]], "redundancy": [12.674317694, true], "seconds": 23.872505882, "findings": [], "harness_error": "", "full_folder": "", "last_failover": {"seconds": 1.435555246, "error_s": 0.076410623, "phases": [["detect", 0.660832834], ["quorum", 0.0], ["stop", 0.0], ["fence", 0.0], ["decide", 0.0], ["storage", 0.0], ["vip", 0.002292769], ["service", 0.0], ["first reply", 0.772429643]], "needed_healing": false}, "reaction": {"action": 0, "text": "lb2 took 192.168.71.200"}, "starved_s": 0.0}',23.872505882);
CREATE TABLE fact (name TEXT PRIMARY KEY, value TEXT NOT NULL);
INSERT INTO "fact" VALUES('plan','2f943da6886f');
INSERT INTO "fact" VALUES('spent','5.878009120999991');
CREATE TABLE worker_time (number INTEGER PRIMARY KEY, seconds REAL NOT NULL);
INSERT INTO "worker_time" VALUES(0,2.88886316600007830857e+00);
INSERT INTO "worker_time" VALUES(1,1.77637280400006147829e+00);
COMMIT;
