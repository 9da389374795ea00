"""The words of the grammar. An entry covers all regular inflections, and ignores the words in ``GRAMMATICAL``.

NODE, NETWORK, NAME, TIME and NUMBER stand for arguments. In each table, a key replaces any of the comma-separated
entries of its value.
"""

from __future__ import annotations

#: Articles, auxiliary verbs and two adverbs. ``restrictions`` has the cases in which their voice or tense matters.
GRAMMATICAL = (
    "a an the its their is are was were be been being has have had do does did should must shall will get gets got "
    "there then successfully automatically , ."
)
#: Prepositions that only attach an argument. Unlike "to", "from", "by", "for" and "within", they give it no role.
LINKING = "of on in at into"
#: Terms that turn an assertion into its opposite.
NEGATIVE = "no, never, nothing, without, nowhere, lose, stop, fail, down, exceed, least, off, not_only, violated"
#: Terms of the steps that end a fault.
HEALING = "restore, heal, start, resume, power_on, back, up, out, work, allow, open, replace, clean, remove, clear"

#: Adjacent words with the same meaning. The longest entry wins.
SYNONYMS = {
    "": "again, any more, anymore, by administrator, occur, happen, take place, "
    "own, hold, held, own by, held by, assign to, bound to, belong to",
    "not_only": "no only",
    "no": "no longer, none, zero, neither, fail to",
    "no node": "nobody, no one, none of all node",
    "never": "at no time, at no point, no ever",
    "without": "avoid, prevent, refuse, skip",
    "all": "every, each, everything",
    "node": "somebody, someone, some node, machine, host, member, cluster node, cluster member",
    "one node": "one of all node, one owner",
    "only one node": "single node, single owner",
    "two node": "more than one node, multiple node, several node, two owner, more than one owner",
    "at_most one node": "no more than one node, at most one owner",
    "exactly one node": "exactly one owner",
    "mount two node": "mount twice",
    "always": "at all time, at any time, at any point, ever, throughout, whole time",
    "at_once": "at once, at same time, simultaneously, concurrently",
    "repeatedly": "again and again",
    "at_most": "at most, no more than, no longer than, <=",
    "at_most TIME": "less than TIME, under TIME, below TIME, shorter than TIME, < TIME",
    "exceed": "more than, longer than, above, greater than, >",
    "within": "in less than, in under, in at most, in no more than, within at most, no later than",
    "within TIME": "in TIME",
    "for TIME": "during TIME, last TIME, for next TIME",
    "%": "percent, per cent",
    "cause": "inject, introduce, add, apply, simulate, trigger, induce, create, experience, suffer, generate",
    "abrupt": "abruptly, suddenly, unexpectedly, forcibly, forcefully, hard, ungracefully",
    "graceful": "gracefully, cleanly, orderly",
    "stay": "remain, keep, kept, continue, continue to, retain, maintain",
    "become": "became",
    "lose": "lost",
    "down": "go down, went down, take down, taken down, bring down, brought down",
    "up": "bring up, brought up, come up, bring back up, brought back up",
    "back": "come back, came back, return, bring back, brought back, come back up, back up",
    "online": "back online, come online, come back online, bring online, bring back online, brought back online",
    # machines and processes
    "power cut": "power off, power down, switch off, turn off, poweroff, power outage, pull plug, pull power plug",
    "fence device": "bmc, ipmi, ipmi interface, ipmi device",
    "by fence device": "via ipmi, through ipmi, over ipmi, using ipmi, via bmc, through bmc",
    "power": "power cable, power cord, power supply, power to",
    "power_on": "power on, power up, switch on, turn on, power back on, power back up, switch back on, turn back on",
    "shutdown": "shut down",
    "reset": "power cycle",
    "crash": "die, dies, died",
    "panic": "kernel panic, kernel crash, panicked",
    "kill": "sigkill, kill with sigkill",
    "hang": "hung, freeze, froze, frozen, pause, suspend, lock up, freeze completely, hang completely",
    "resume": "wake up, woken up, unfreeze, unfrozen, unpause, thaw",
    "daemon": "daemon process",
    "cluster software": "cluster stack, cluster service",
    "standby": "standby mode",
    "maintenance": "maintenance mode",
    "cpu": "processor, cpu core, all cpu, all cpu core",
    "busy": "load, usage, utilization, utilisation, heavy load, high load",
    "saturate": "stress, peg, max out, fully load",
    "disk": "backing disk, backing device, local disk",
    # networks
    "cut": "sever, block, break, broken, cut off",
    "unplug": "pull, pull out, yank",
    "restore": "reconnect, unblock, plug in, plug back in, plug back into, re establish, reestablish",
    "heal": "repair, fix, resolve, undo, undone, revert",
    "remove": "clear, lift",
    "packet lose": "packet loss",
    "split": "partition",
    "isolate": "separate",
    "other": "rest, rest of cluster, peer, other node, all other node",
    "hear": "heard, talk to, communicate with, see, communicate",
    "interface": "nic",
    "late": "delay, latency",
    "late TIME": "delay by TIME",
    "NODE": "to and from NODE",
    "fault": "injected fault",
    "pass": "elapse, go by",
    "wait": "wait for, wait until, sleep, sleep for",
    "settle": "stabilize, stabilise",
    # assertions
    "service": "resource, resource group, application, website",
    "vip": "virtual ip, floating ip, service ip, cluster ip, vip address, virtual ip address, floating ip address",
    "filesystem": "file system, shared filesystem, shared file system",
    "no mount": "unmount",
    "no vip": "release vip, give up vip",
    "fence": "stonith, shot",
    "failover": "fail over, switch over",
    "failback": "fail back",
    "move": "migrate",
    "takeover": "take over, took over, become active",
    "takeover by": "taken over by",
    "elsewhere": "to another node, to other node, to surviving node, to remaining node, to survivor, to different node",
    "run": "ran",
    "answer": "respond, reachable, available, accessible, serve request, answer request, respond to request",
    "no answer": "become unreachable, unreachable, unavailable, inaccessible, unresponsive",
    "no interrupt": "uninterrupted",
    "interrupt": "interruption, disrupt, disruption",
    "downtime": "outage, down time, failover time, rto",
    "quorum": "quorate",
    "no quorum": "inquorate, non quorate, lack quorum",
    "stay quorum": "hold quorum, quorum hold",
    "cluster no quorum": "no node quorum, no node quorate, neither node quorum, neither node quorate, nobody quorum",
    "survivor": "surviving partition, surviving node, remaining node, majority partition, surviving side",
    "healthy": "recover, healthy state, back to normal, return to normal, return to healthy state",
    "rejoin": "rejoin cluster, join cluster, re join, re join cluster",
    "split_brain": "split brain",
    "record": "data, write, transaction",
    "acknowledge": "commit, confirm",
    "survive": "preserve, intact, still present",
    "sync": "up to date, uptodate, synchronize, synchronise, resync, resynchronize, resynchronise",
    "secondary": "demote",
    "drbd": "both replica, both drbd replica, drbd replica, drbd device, drbd resource, drbd volume",
    "drbd link": "replication link, drbd connection, drbd replication, drbd replication link",
}

#: Terms that, in any order, mean the same as others. A NAME or NETWORK that only the key has gets its default.
IDIOMS = {
    "": "cause",
    "no": "no any",
    "two node": "both node",
    "all node": "both node",
    "NAME": "service, all service, service NAME",
    # machines
    "NODE power cut": "NODE crash, NODE power lose, NODE power fail, NODE power unplug, NODE power kill, "
    "NODE power failure, NODE abrupt power cut, NODE abrupt crash, NODE abrupt shutdown, NODE power remove, "
    "NODE power disconnect",
    "NODE power_on": "NODE power restore, NODE power restore to, NODE power back, NODE boot, NODE boot up, NODE start",
    "all node power cut at_once": "all node power cut, all node power lose, all node power lose at_once, "
    "cluster power cut, cluster power lose",
    "all node power_on": "cluster power_on, all node power restore, all node power restore to",
    "NODE panic": "kernel NODE crash, kernel NODE panic",
    "NODE reboot": "NODE restart, NODE graceful reboot",
    "NODE reset": "NODE abrupt reboot, NODE abrupt reset",
    "NODE shutdown": "NODE graceful shutdown",
    "NODE put standby": "NODE standby, NODE go standby, NODE enter standby, NODE place standby, NODE set to standby",
    "cpu NUMBER % busy": "cpu NUMBER %, cpu busy to NUMBER %, cpu overload NUMBER %, cpu overload to NUMBER %, "
    "cpu busy with NUMBER %, cpu busy by NUMBER %, cpu overload with NUMBER %, cpu overload by NUMBER %, "
    "cpu put busy NUMBER %, cpu run NUMBER %, under cpu busy NUMBER %",
    "cpu 100 % busy": "cpu saturate",
    "cpu busy": "cpu saturate",
    "disk full": "disk fill up, disk fill, disk run full",
    "fence device stop answer": "fence device no answer",
    "cpu busy remove": "cpu busy stop, cpu busy end, cpu overload stop, cpu overload end, cpu overload remove, "
    "cpu busy healthy, cpu busy remove from, cpu overload remove from",
    # processes
    "daemon kill": "daemon crash, process daemon kill, process daemon crash, daemon abrupt kill",
    "daemon hang": "process daemon hang",
    "NAME process kill": "NAME kill, NAME crash, NAME process crash",
    "NAME process hang": "NAME hang",
    "corosync alone stop": "corosync stop, corosync service stop",
    "pacemaker alone stop": "pacemaker stop, pacemaker service stop",
    "pacemaker alone kill with all process": "pacemaker kill, pacemaker process kill, pacemaker crash",
    "NAME command run": "NAME execute, NAME command execute",
    # networks
    "NETWORK cut": "NETWORK down, NETWORK fail, NETWORK lose, NETWORK unplug, NETWORK disconnect, NETWORK failure, "
    "NETWORK disconnect from, NETWORK isolate from, NETWORK unplug from, NETWORK interrupt, NETWORK cut from",
    "NETWORK all packet drop": "NETWORK drop",
    "NODE whole network cut": "NODE isolate, NODE disconnect",
    "NETWORK split": "cluster split",
    "NETWORK restore": "NETWORK heal, NETWORK back, NETWORK up, NETWORK healthy, NETWORK plug back",
    "NODE NETWORK restore": "NODE restore to NETWORK",
    "NETWORK split NODE and other": "NODE split from other NETWORK, NODE isolate from other NETWORK, "
    "NETWORK split isolate NODE",
    "whole network split NODE and other": "NODE split from other, NODE isolate from other, NODE split from cluster, "
    "NODE isolate from cluster",
    "NODE and NODE no hear all other": "between NODE and NODE cut, between NODE and NODE split, NODE split from NODE, "
    "NODE isolate from NODE, NODE and NODE can no hear all other, between NODE and NODE packet drop, "
    "NODE disconnect from NODE, NODE and NODE split, NODE and NODE can no hear, NODE and NODE can no reach all other",
    "heartbeat network fall apart all node alone": "heartbeat network cut",
    "NETWORK fall apart all node alone": "NETWORK cut between all node, NETWORK split between all node",
    "split heal": "whole network split heal, split remove, split end",
    "all fault heal": "all heal, all fault remove, all fault clear",
    "packet drop": "packet lose, cause packet lose to, packet lose to, interface packet drop",
    "packet lose": "packet drop",
    "packet lose remove": "packet lose stop, packet lose heal, packet lose end, packet lose remove from",
    "100 % packet drop": "all packet drop",
    "NUMBER % NETWORK packet drop": "NUMBER % NETWORK drop, NUMBER % NETWORK lose",
    "packet late": "late, cause late to",
    "iscsi target stop": "iscsi target down, iscsi target fail",
    "iscsi target start": "iscsi target restore, iscsi target back",
    "drbd link cut": "drbd link down, drbd link fail, drbd link disconnect, drbd link lose, "
    "drbd link cut between all node",
    "TIME pass": "wait TIME",
    # services
    "failover": "move, relocate, failover elsewhere, failover complete",
    "failover within TIME": "failover take at_most TIME",
    "NAME failover": "vip failover, NAME vip failover, survivor takeover, NAME survivor takeover, other takeover",
    "NAME failover to NODE": "failover to NODE, NAME takeover NODE, takeover NODE, NAME takeover by NODE, "
    "vip takeover NODE, vip takeover by NODE, NODE become the active node",
    "NAME failover within TIME": "failover within TIME",
    "NAME run NODE": "NAME NODE, NAME active NODE, NAME up and run NODE, NAME start NODE, NODE is the active node",
    "NAME stay NODE": "NAME stay run NODE, NAME stay active NODE",
    "NAME restart place": "NAME restart",
    "NAME answer": "NAME up, NAME back, NAME online, NAME healthy, NAME restore, NAME become answer, vip answer, "
    "NAME client can reach, NAME answer to client, NAME up and run, NAME back answer, "
    "NAME answer from the client, NAME answer from client, NAME answer through",
    "NAME no answer for TIME": "NAME down for TIME, NAME stay down for TIME",
    "NAME no interrupt": "NAME stay answer, NAME stay up, NAME stay online, NAME never interrupt, no downtime, "
    "NAME no downtime, no interrupt, NAME stay answer without interrupt, no client hear interrupt",
    "downtime": "client hear downtime, client cause downtime, client downtime, the client hear downtime",
    "at_most": "no exceed, stay at_most",
    "downtime at_most TIME": "downtime stay within TIME, down for at_most TIME, "
    "no answer for at_most TIME, interrupt for at_most TIME, downtime for at_most TIME",
    # owners
    "vip": "vip acquire, vip present, vip run, vip active",
    "NODE vip": "only NODE vip",
    "NODE never vip": "NODE no vip takeover, NODE never vip takeover",
    "NODE filesystem mount only": "NODE filesystem mount exclusively",
    "exactly one node": "one node, only one node, one and only one node",
    "never two node": "at_most one node, no two node, never two node at_once, no two node always, only one node always",
    "fail count exactly NUMBER": "fail count NUMBER",
    "node fence": "fence",
    "at_most one node fence": "all node no fence all other, no two node fence, never two node fence",
    "NODE fence": "NODE fence by cluster, NODE cluster fence",
    "no fence for TIME": "no fence within TIME",
    "nothing taken over before fence": "fence_first takeover, fence_first failover, fence_first any takeover",
    "no split_brain": "never split_brain, no drbd split_brain, no drbd report split_brain, no split_brain detect",
    "cluster quorum": "quorum",
    "cluster no quorum": "cluster lose quorum",
    "stay quorum": "no lose quorum, never lose quorum, stay quorum always, quorum always",
    "cluster stay quorum": "survivor stay quorum",
    "quorum": "regain quorum",
    "cluster healthy": "all node online and healthy, cluster become healthy, cluster up and healthy, "
    "wait cluster healthy, wait cluster to healthy, wait cluster settle, wait cluster to settle",
    "all node online": "all node rejoin",
    "NODE rejoin": "NODE back cluster",
    "no fail service action": "no fail action",
    # data
    "no acknowledge record lose": "no record lose, never record lose, all record survive, record survive, "
    "all acknowledge record survive, all acknowledge record present, all record present, "
    "no record missing, no acknowledge record missing",
    "sync": "fully sync",
    "healthy": "fully healthy",
    "drbd sync": "drbd back sync, drbd sync two node, drbd become sync, drbd finish sync, drbd connect and sync",
    "drbd primary become": "drbd promote, drbd promote to primary",
    "drbd secondary": "drbd become secondary, drbd secondary to",
    "drbd primary": "drbd primary for",
    "drbd secondary NAME": "drbd secondary for NAME",
}

#: Like ``IDIOMS``, for terms that may mean something else. They lead only to a suggestion.
HINTS = {
    "": "now, currently, already, yet, immediately, completely, total, expect, once",
    "stay": "still",
    "NAME stay NODE": "vip stay NODE, NAME vip stay NODE",
    "mount exactly one node": "mount exactly once, mount only once",
    "downtime": "recovery time",
    "NODE rejoin": "NODE online, NODE still online",
    "NODE power cut": "NODE fail, NODE down, NODE kill, NODE lose, NODE unplug, NODE offline, NODE go offline, "
    "NODE power cut by fence device",
    "NODE power_on": "NODE back, NODE online, NODE up, NODE restore, NODE healthy, NODE heal",
    "NODE hang": "NODE no answer, NODE stop answer",
    "NODE cpu overload": "NODE overload",
    "cpu overload": "cpu busy, put under cpu busy, put under heavy cpu busy",
    "NODE NETWORK cut": "NODE no answer, NODE NETWORK drop, NODE NETWORK cut to, NODE NETWORK cut from",
    "NUMBER % packet drop": "packet drop",
    "NUMBER % packet from NODE to NODE lose": "NUMBER % packet drop between NODE and NODE",
    "firewall NODE drop what come from": "NODE all incoming packet drop, NODE incoming drop, NODE incoming cut",
    "NETWORK split two halves": "split, split_brain",
    "all fault heal": "heal, restore, remove, stop late",
    "iscsi target stop": "storage network cut, storage network no answer",
    "cluster healthy": "all node up, NAME answer, NAME run, wait drbd sync, wait NODE rejoin, cluster stable",
    "NAME run NODE": "NAME run survivor, NAME run other, NODE active, NODE primary, NAME answer from NODE",
    "NAME failover": "NODE failover, failover from NODE, failback",
    "NAME answer": "NAME run",
    "NAME stop answer": "NAME down, NAME no answer",
    "NODE stop NAME": "NAME no run NODE",
    "no failover": "NAME stay, vip stay, no failback, no failback to NODE",
    "no": "never",
    "never two node": "exactly one node always, no split_brain",
    "two node": "split_brain",
    "no split_brain": "drbd primary never two node, drbd primary no two node, drbd primary never all node",
    "no daemon run two node": "NAME run never two node",
    "all node online": "all node stay node, all node stay online",
    "NODE fence": "NODE power cut, NODE reboot, NODE reset, NODE reboot by fence device",
    "no acknowledge record lose": "record readable, record present, no record corruption",
    "drbd sync": "record identical, drbd link connect",
    "nothing taken over before fence": "fence_first",
}
