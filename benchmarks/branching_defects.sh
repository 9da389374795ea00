# Ten defects for a resource agent. No single fault exposes them, and each is of a kind that real agents have.
# The nginx agent sources this file. A defect does no harm: it only reports itself on the console.
# All runs in a subshell, so that it can neither end the agent nor change its variables or its output.
#
# A "run" lasts from one start to the next. HISTORY, on the shared disk, is a string of letters:
#   at a start    why: F first start, H clean handover, R clean restart, K process killed, C node crashed;
#                 then m if the service changed nodes; then the node, 1 or 2
#   in a monitor  j the clock jumped, d the name server went away
#   at a stop     s nginx was alive, k it was dead
case ${1:-} in start | monitor | stop) (
    HISTORY=/srv/www/.history RUN=/run/web.run CACHE=/run/web.cache
    WARM_UP_S=4 # how long timers are calibrated after a start
    PULL_S=8    # how long sessions are pulled from the previous node after a handover
    JUMP_S=20   # more than the longest stun, less than the smallest clock step

    strike() { echo "<2>planted: $1" >/dev/kmsg; }
    note() { printf %s "$1" >>$HISTORY; sync -f $HISTORY; }
    save() { echo "$why $started $offset $monitored $offline $slow $peer" >$RUN; }
    load() { read -r why started offset monitored offline slow peer <$RUN && [ -e $HISTORY ]; }
    # Sets up_s and up_cs. The 1 keeps hundredths such as 08 from being read as octal.
    read_uptime() { read -r up _ </proc/uptime; up_s=${up%.*}; up_cs=$((up_s * 100 + 1${up#*.} - 100)); }
    # Sets offset, the time of day at boot, which only a clock step changes.
    read_clock() { now=$(date +%s) && read_uptime && offset=$((now - up_s)); }
    # A real lookup would delay the monitor, so look for the silent server that dns-gone configures.
    is_offline() { read -r _ server </etc/resolv.conf && [ "$server" = 192.0.2.53 ]; }
    is_slow() {
        read_uptime; begun=$up_cs
        for _ in 1 2 3 4 5 6 7 8 9 10; do
            /bin/true; read_uptime
            [ $((up_cs - begun)) -le 3 ] || return 0
        done
        return 1
    }
    # Sets members, which is 0 if Pacemaker does not answer.
    count_members() { names=$(timeout 1 crm_node -p) || names=; set -- $names; members=$#; }

    on_start() {
        mountpoint -q /srv/www && read_clock || return
        read -r host </proc/sys/kernel/hostname
        case $host in rs-01*) node=1 ;; *) node=2 ;; esac
        past= moved=
        read -r past <$HISTORY
        last_run=${past##*[12]}
        if [ -z "$past" ]; then
            [ $node = 1 ] || return # the bring-up is over only when the service is on its preferred node
            why=F
        else
            case $past in *$node"$last_run") ;; *) moved=m ;; esac
            case $moved$last_run in *k*) why=K ;; m*s*) why=H ;; *s*) why=R ;; *) why=C ;; esac
        fi
        before=${past%[FHRKC]*}
        last_start=${past#"$before"}

        # Each recovery copies the data to the only backup. The second one overwrites the last good copy.
        case $past$why in *C*[KC] | *K*C)
            strike backup-overwritten-by-a-second-recovery
        esac
        # Only a clean handover invalidates the local cache of the node that takes over.
        case $why$moved:$last_start in Cm:H*)
            [ ! -e $CACHE ] || strike stale-cache-after-falling-back
        esac
        # A restart in place keeps the rescued writes in a local journal, which a handover does not take along.
        case $why:$last_start in H:K[12]*)
            strike journal-left-on-the-old-node
        esac
        # A recovery sorts the log by the time of day.
        case $why:$last_run in [KC]:*j*)
            strike log-replayed-in-clock-order
        esac
        # Records that could not be sent are spooled. Each start rotates the spool, and only one old file is kept.
        case $past in *d*[12]*)
            strike unsent-spool-rotated-away
        esac
        # Each change of nodes takes a slot in a lock table, and none is freed.
        case $moved:$past in m:*m*m*)
            strike lock-slots-run-out
        esac

        note $why$moved$node
        echo >$CACHE
        started=$up_s monitored=0 offline=0 slow=0 peer=0
        if [ $why = H ]; then count_members; [ $members != 2 ] || peer=1; fi
        save
    }

    on_monitor() {
        [ "${OCF_RESKEY_CRM_meta_interval:-}" != 0 ] && load || return # a probe is not part of a run
        old_offset=$offset was_offline=$offline
        read_clock || return
        jump=$((offset - old_offset)) age=$((up_s - started)) monitored=1 offline=0
        ! is_offline || offline=1
        [ $was_offline$offline != 01 ] || note d
        [ ${jump#-} -lt $JUMP_S ] || note j

        # The calibration divides by an elapsed time of day, which is unsigned.
        if [ $why != F ] && [ $age -le $WARM_UP_S ] && [ $jump -le -$JUMP_S ]; then
            strike clock-goes-back-in-the-warm-up
        fi
        # The licence has a grace period for when its server can't be found, measured by the time of day.
        if [ $was_offline$offline = 11 ] && [ $jump -ge $JUMP_S ]; then
            strike offline-grace-ends-early
        fi
        # Failed lookups are retried without a limit, faster than a slow node can reap them.
        if [ $offline = 1 ] && is_slow; then slow=$((slow + 1)); else slow=0; fi
        [ $slow != 2 ] || strike lookups-pile-up-on-a-slow-node
        # A handover counts as complete while the sessions are still being pulled from the previous node.
        if [ $peer = 1 ] && [ $age -le $PULL_S ]; then
            count_members
            [ $members != 1 ] || strike donor-lost-after-a-handover
        fi
        save
    }

    on_stop() {
        load || return
        pgrep -f '^nginx: master' # the name alone would match the agent too
        # Before the first monitor, a missing nginx may be a start that failed.
        if [ $? = 1 ] && [ $monitored = 1 ]; then note k; else note s; fi
        rm -f $RUN
    }

    "on_$1"
) </dev/null >/dev/null 2>&1 || : ;;
esac
