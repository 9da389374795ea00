# The findings that script/nightly accepts on the shipped topologies. docs/reference/chaos-files.md describes the format.
# Add only what a saved run shows. If a setting fixes a finding, change the topology, unless it lacks that on purpose.
# A campaign prints the command that adds an entry. `script/corpus findings` does the same for the corpus's episodes.

# Evidence: features/known_bad/directors.feature, and the corpus's episode with seed 10009
- reason: VRRP has no fencing. A standby that receives no advertisements takes the address, and the master keeps it.
  topologies: [lvs-keepalived]
  causes:
  - partition groups=active|standby networks=heartbeat
  - packet-kind-drop kind=vrrp network=heartbeat
  - firewall answer=drop networks=heartbeat node=active peers=* way=out
  symptoms: &two-masters
    single VIP owner:
    - 'ADDRESS was configured on two running nodes: ACTIVE from N s to N s and STANDBY from N s to N s'
    - MEMBER (MAC) claimed ADDRESS at N s, though MEMBER had claimed it at N s and MEMBER had not reacquired it
    fence before takeover:
    - 'STANDBY took ADDRESS at N s while ACTIVE, which had it since N s, kept running: it never released it'

# Evidence: features/known_bad/vrrp_mistakes.feature, and chaos on haproxy-keepalived with seed 3622473201
- reason: VRRP has no fencing. A master without CPU time sends no advertisements, but keeps the address.
  topologies: [haproxy-keepalived, lvs-keepalived]
  causes:
  - cpu-overload node=active
  symptoms: *two-masters

# Evidence: features/known_bad/hidden_failures.feature, and the corpus's episode with seed 10029
- reason: A paused master resumes as master, so nopreempt does not apply and it takes the address back.
  topologies: [lvs-keepalived]
  causes:
  - hang node=active
  - stun node=active
  symptoms:
    moved only for cause:
    - 'web was interrupted on MEMBER at N s and was on MEMBER from N s, without a cause: MEMBER had returned at N s, and its failover domain has no failback'

# Evidence: the corpus's episode with seed 12001
- reason: This Heartbeat pair has no STONITH, like the deployment that it models. A paused node resumes beside its successor.
  topologies:
  - mysql-drbd-heartbeat
  causes:
  - stun node=active
  symptoms:
    durability:
    - N acknowledged records of mysql were lost (N to N), acknowledged by ACTIVE from N s to N s, missing at N s; protocol C may lose none
    fence before takeover:
    - 'ACTIVE opened port N at N s while STANDBY, which had it since N s, was only paused, not fenced: it never released it'
    - 'STANDBY mounted /data at N s while ACTIVE, which had it since N s, was only paused, not fenced: it never released it'
    - 'STANDBY took ADDRESS at N s while ACTIVE, which had it since N s, was only paused, not fenced: it never released it'
    no split brain:
    - the replicas of r had diverged when they connected at N s, as DRBD on STANDBY and ACTIVE reports
    one instance:
    - 'mariadb of mysql (port N) ran on two nodes: ACTIVE from N s to N s and STANDBY from N s to N s'
    single VIP owner:
    - ACTIVE (MAC) claimed ADDRESS at N s, though STANDBY had claimed it at N s and ACTIVE had not reacquired it
    - 'ADDRESS was configured on two running nodes: ACTIVE from N s to N s and STANDBY from N s to N s'
    - STANDBY (MAC) claimed ADDRESS at N s, though ACTIVE had claimed it at N s and STANDBY had not reacquired it
    - STANDBY answered a client of mysql at N s, though ACTIVE had answered at N s and STANDBY had not reacquired the address
    single mount:
    - '/data was mounted on two nodes: ACTIVE from N s to N s and STANDBY from N s to N s'
    single writer:
    - r was primary on ACTIVE and STANDBY at once, at N s

# Evidence: the corpus's episode with seed 23015
- reason: This Heartbeat pair has no STONITH, like the deployment that it models. Both sides of a split run the service.
  topologies:
  - web-nfs-heartbeat
  causes:
  - network-cut networks=heartbeat node=standby
  symptoms:
    fence before takeover:
    - 'ACTIVE opened port N at N s while STANDBY, which had it since N s, kept running: it never released it'
    - 'STANDBY mounted /var/www/html at N s while ACTIVE, which had it since N s, kept running: it never released it'
    - 'STANDBY took ADDRESS at N s while ACTIVE, which had it since N s, kept running: it never released it'
    one instance:
    - 'nginx of web (port N) ran on two nodes: STANDBY from N s to N s and ACTIVE from N s to N s'
    single VIP owner:
    - ACTIVE (MAC) claimed ADDRESS at N s, though STANDBY had claimed it at N s and ACTIVE had not reacquired it
    - 'ADDRESS was configured on two running nodes: ACTIVE from N s to N s and STANDBY from N s to N s'
    - STANDBY (MAC) claimed ADDRESS at N s, though ACTIVE had claimed it at N s and STANDBY had not reacquired it
    - STANDBY answered a client of web at N s, though ACTIVE had answered at N s and STANDBY had not reacquired the address
    single mount:
    - '/var/www/html was mounted on two nodes: ACTIVE from N s to N s and STANDBY from N s to N s'

# Evidence: the corpus's episode with seed 23000
- reason: Heartbeat with haresources does not monitor its resources.
  topologies:
  - web-nfs-heartbeat
  causes:
  - service-kill node=active service=web
  symptoms:
    liveness at the end:
    - 'web was down from N s to the end: N s, budget N s'
