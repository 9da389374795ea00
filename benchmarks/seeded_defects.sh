# Seeded defects for a resource agent. No single fault exposes them, and each is of a kind that real agents have.
# benchmarks/chaos_seeded_defects.py makes the nginx agent source this file, with the enabled defects in ARMED.
# A defect that triggers ("strike") marks the service's data as damaged, and the service then starts on no node.
DATA=/srv/www/.state LOCK=/var/lib/web.lock STARTED=/run/web.started
WORK_MS=1500 # how long a start takes to recover the data, and a stop to flush it

strike() {
    case " $ARMED " in *" $1 "*) [ -e $DATA/damaged ] || { echo "<2>planted: $1" >/dev/kmsg; mark damaged; } ;; esac
}
mark() { echo "${2:-}" >$DATA/$1; sync -f $DATA; }
up_ms() { read -r up _ </proc/uptime; echo "${up%.*}${up#*.}0" | sed 's/^0*//'; }
# Marks the data as busy for WORK_MS. Fails if that took much longer.
work() {
    mark "$1"; begun=$(up_ms)
    sleep ${WORK_MS}e-3
    took=$(($(up_ms) - begun)); rm $DATA/"$1"; sync -f $DATA
    [ $took -lt $((WORK_MS + 300)) ]
}
is_loaded() {
    begun=$(up_ms)
    for _ in 1 2 3 4 5 6 7 8 9 10; do /bin/true; done
    [ $(($(up_ms) - begun)) -gt 30 ]
}

mountpoint -q /srv/www && case $1 in
start)
    mkdir -p $DATA
    if [ -e $DATA/owner ]; then
        [ ! -e $DATA/starting ] || strike lost-while-it-starts
        [ ! -e $DATA/stopping ] || strike lost-while-it-stops
        [ ! -e $LOCK ] || strike back-where-it-crashed
        [ "$(up_ms)" -gt 12000 ] || [ "$(wc -l </var/lib/web.boots)" = 1 ] || strike on-a-node-that-just-booted
        [ "$(stat -c %Y $DATA/lease)" -le $(($(date +%s) + 5)) ] || strike lease-from-the-future
        timeout 1 getent hosts licence.invalid
        [ $? != 124 ] || strike start-without-names
        rm -f $DATA/stopping
        work starting || strike stands-still-while-it-starts
        [ ! -e $DATA/damaged ] || exit 1
        [ "$(cat $DATA/owner)" = "$(hostname)" ] || up_ms >$STARTED.cold
    fi
    touch $LOCK $STARTED $DATA/lease; sync -f $LOCK; mark owner "$(hostname)"
    ;;
monitor)
    [ ! -e $STARTED ] || { touch $DATA/lease; sync -f $DATA; }
    ;;
stop)
    if [ -e $STARTED ]; then
        if ! pgrep -f '^nginx: master' >/dev/null; then # the name alone would match the agent too
            [ ! -e $DATA/crashed ] || strike failures-never-expire
            [ ! -e $STARTED.cold ] || [ $(($(up_ms) - $(cat $STARTED.cold))) -gt 8000 ] || strike killed-after-a-takeover
            mark crashed
        fi
        ! is_loaded || strike stop-under-load
        [ "$(crm_node -p | wc -w)" -gt 1 ] || strike stop-without-the-peer
        work stopping
        rm -f $LOCK $STARTED $STARTED.cold; sync -f /var/lib
    fi
    ;;
esac
