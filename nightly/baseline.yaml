# The findings that script/nightly accepts on the shipped topologies. docs/reference/chaos-files.md describes the format.
# Add only what a saved run shows and no configuration can fix. If a setting fixes a finding, change the topology.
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
