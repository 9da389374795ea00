# Defects of a resource agent that no single fault shows; benchmarks/chaos_planted.py has nginx's agent read this first.
# Each is of a kind that agents have. When one strikes, the service's data need a repair by hand: it starts nowhere.
# ARMED, set before, names those that are planted.
DATA=/srv/www/.state LOCK=/var/lib/web.lock STARTED=/run/web.started
WORK_MS=1500 # that a start recovers, and a stop flushes

strike() {
    case " $ARMED " in *" $1 "*) [ -e $DATA/damaged ] || { echo "<2>planted: $1" >/dev/kmsg; mark damaged; } ;; esac
}
mark() { echo "${2:-}" >$DATA/$1; sync -f $DATA; }
up_ms() { read -r up _ </proc/uptime; echo "${up%.*}${up#*.}0" | sed 's/^0*//'; }
# Marks the data as being worked on meanwhile; fails where that took much longer than it should.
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
        if ! pgrep -f '^nginx: master' >/dev/null; then # not by its name: the agent has the same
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
