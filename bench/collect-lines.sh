#!/usr/bin/env bash
# Collects lines that real programs write under load: bench/collect-lines.sh DIR [REQUESTS]
#
# Writes one file for each program into DIR, which `larch-bench pack` turns into pushes. Programs that are not installed are
# skipped. Servers listen on 127.0.0.1:$PORT, one after the other. On Debian, these packages provide all programs:
#
#   apt-get install curl nginx-light apache2-bin caddy postgresql redis-server strace g++ default-jdk
set -euo pipefail

mkdir -p "${1:?usage: collect-lines.sh DIR [REQUESTS]}"
out=$(realpath "$1")
requests=${2:-100000}
port=${PORT:-18080}
work=$(mktemp -d)
chmod 777 "$work"
cd "$work"
PATH=$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH:/usr/sbin
server=

stop() {
  if [ -n "$server" ]; then
    kill "$server" && wait "$server" || true
  fi
  server=
}
trap 'stop; rm -rf "$work"' EXIT

# start COMMAND...: starts a server and waits for its port.
start() {
  "$@" &
  server=$!
  for _ in $(seq 100); do
    (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null && return
    sleep 0.1
  done
  echo "$1 does not listen on port $port" >&2
  exit 1
}

# browse COUNT: requests files of /usr/share. Some are much more popular than others, and one in ten does not exist.
browse() {
  find /usr/share -type f -size -16k -regex '[-/._a-zA-Z0-9]*' -printf '%P\n' | shuf | awk -v count="$1" -v port="$port" '
    { paths[NR] = $0 }
    END {
      for (n = 0; n < count; n++)
        printf "url = http://127.0.0.1:%d/%s%s?user=%d\n", port, paths[int(NR ^ rand())], rand() < 0.1 ? ".bak" : "", rand() * 20000
    }' | xargs -d '\n' -n 1000 sh -c 'printf "%s\n" "$@" | curl --silent --noproxy "*" --config -' sh >/dev/null
}

# The queries of the benchmark read the fields of checkout.json.
collect_nginx() {
  cat >nginx.conf <<EOF
daemon off; master_process off; pid nginx.pid; events {}
http {
  log_format json escape=json '{"time":"\$time_iso8601","client":"\$remote_addr:\$remote_port","method":"\$request_method",'
    '"path":"\$uri","status":\$status,"bytes":\$bytes_sent,"duration_ms":\$request_time,"user_id":"\$arg_user",'
    '"agent":"\$http_user_agent","trace_id":"\$request_id"}';
  server { listen 127.0.0.1:$port; root /usr/share; access_log $out/nginx.log; access_log $out/checkout.json json; }
}
EOF
  start nginx -p "$work" -c nginx.conf 2>"$out/nginx-error.log"
  browse $((2 * requests))
}

collect_apache2() {
  cat >apache.conf <<EOF
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
User nobody
Group nogroup
ServerName localhost
Listen 127.0.0.1:$port
PidFile apache.pid
DocumentRoot /usr/share
LogLevel debug
ErrorLog $out/apache.log
TransferLog $out/apache-access.log
EOF
  # Apache signals its whole process group when it stops.
  start setsid apache2 -d "$work" -f apache.conf -D FOREGROUND
  browse "$requests"
}

collect_caddy() {
  HOME=$work start caddy file-server --listen "127.0.0.1:$port" --root /usr/share --access-log 2>"$out/caddy.json"
  browse $((requests / 2))
}

collect_pgbench() {
  local as=() bench=(pgbench -h 127.0.0.1 -p "$port" -U bench)
  [ "$(id -u)" != 0 ] || as=(setpriv --reuid nobody --regid nogroup --clear-groups)
  "${as[@]}" initdb --no-sync -A trust -U bench -D postgres >/dev/null
  start "${as[@]}" postgres -D postgres -h 127.0.0.1 -p "$port" -k "$work" -F -c log_min_duration_statement=0 2>"$out/postgres.log"
  sleep 1
  "${bench[@]}" --initialize postgres 2>/dev/null
  "${bench[@]}" --client 4 --transactions $((requests / 12)) postgres >/dev/null
}

collect_redis-server() {
  start redis-server --bind 127.0.0.1 --port "$port" --loglevel verbose --save 1 1 >"$out/redis.log"
  redis-benchmark -p "$port" -k 0 -n $((requests / 10)) -r 100000 -t set,get,lpush,hset >/dev/null
}

collect_strace() {
  strace -f -tt -T -o "$out/strace.log" grep -rc error /usr/include /usr/share/doc >/dev/null || true
}

collect_g++() {
  echo '#include <bits/stdc++.h>' |
    g++ -x c++ -fsyntax-only -Wsystem-headers -Wall -Wextra -Wconversion -Weffc++ -Wold-style-cast -Wpadded - 2>"$out/gcc.log"
}

collect_java() {
  echo 'class Load { public static void main(String[] a) { for (int n = 0; n < 9000000; n++) ("k" + n).split("1"); } }' >Load.java
  java -Xmx32m -XX:+UseG1GC '-Xlog:gc*=debug,class+load,safepoint:stdout:time,level,tags' Load.java >"$out/java.log"
}

collect_dmesg() { dmesg >"$out/linux.log" || true; }

collect_dpkg() { cat /var/log/dpkg.log /var/log/apt/term.log >"$out/dpkg.log" || true; }

for program in nginx apache2 caddy pgbench redis-server strace g++ java dmesg dpkg; do
  if command -v "$program" >/dev/null; then
    echo "$program"
    "collect_$program"
    stop
  else
    echo "$program: not installed, skipped"
  fi
done
wc -lc "$out"/*
