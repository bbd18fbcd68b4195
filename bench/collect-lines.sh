#!/usr/bin/env bash
# Collects lines that real programs write under load: bench/collect-lines.sh DIR [REQUESTS [PROGRAM...]]
#
# Writes one file for each program into DIR, for `larch-bench lines` and `larch-bench pack`. Programs that are not installed
# are skipped. Servers listen on 127.0.0.1, at $PORT and the two ports after it. Debian and conda-forge provide all programs:
#
#   apt-get install curl nginx-light apache2-bin caddy postgresql redis-server strace g++ default-jdk openssl
#   micromamba install -c conda-forge mongodb pymongo etcd kubernetes-server kubernetes-client
set -euo pipefail

mkdir -p "${1:?usage: collect-lines.sh DIR [REQUESTS [PROGRAM...]]}"
out=$(realpath "$1")
requests=${2:-100000}
programs=${*:3}
port=${PORT:-18080}
work=$(mktemp -d)
chmod 777 "$work"
cd "$work"
PATH=$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH:/usr/sbin
servers=

# Stops the newest server first, because it may need the others.
stop() {
  for server in $servers; do
    kill "$server" && wait "$server" || true
  done
  servers=
}
trap 'stop; rm -rf "$work"' EXIT

# start COMMAND...: starts a server and waits for its port.
start() {
  "$@" &
  servers="$! $servers"
  for _ in $(seq 600); do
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

# Every operation counts as slow, so each is logged with its plan.
collect_mongod() {
  mkdir mongo
  start mongod --dbpath mongo --bind_ip 127.0.0.1 --port "$port" --nounixsocket --slowms 0 >"$out/mongodb.json"
  python3 - "$port" $((requests / 3)) <<'EOF'
import datetime, random, sys, uuid, pymongo

for n in range(int(sys.argv[2])):
    if n % 200 == 0:
        if n: shop.client.close()
        shop = pymongo.MongoClient("127.0.0.1", int(sys.argv[1]), appname=random.choice(["cart", "checkout", "reports"])).shop
        shop.orders.create_index([("user", 1), ("created", -1)])
    user = int(20000 ** random.random())
    now = datetime.datetime.now()
    items = [{"sku": f"sku-{random.randrange(5000)}", "price": random.randrange(99, 20000) / 100} for _ in range(random.randint(1, 4))]
    random.choice([
        lambda: shop.orders.insert_one({"user": user, "created": now, "status": "open", "items": items}),
        lambda: list(shop.orders.find({"user": user}).sort("created", -1).limit(10)),
        lambda: shop.orders.find_one_and_update({"user": user, "status": "open"}, {"$set": {"status": "paid", "payment": str(uuid.uuid4())}}),
        lambda: list(shop.orders.aggregate([{"$match": {"user": user}}, {"$group": {"_id": "$status", "orders": {"$sum": 1}}}])),
        lambda: shop.carts.update_one({"_id": user}, {"$set": {"items": items, "seen": now}}, upsert=True),
        lambda: shop.carts.find_one({"_id": user}),
        lambda: shop.carts.delete_one({"_id": user}),
    ])()
EOF
}

# A control plane without nodes, in which deployments come and go. As in managed clusters, the audit log has the objects of writes.
collect_kube-apiserver() {
  local etcd=http://127.0.0.1:$((port + 1)) token round
  local -x KUBECONFIG=$work/kubeconfig HOME=$work
  token=$(openssl rand -hex 16)
  (umask 077 && echo "$token,admin,admin,system:masters" >tokens.csv && openssl genrsa -out accounts.key 2048)
  cat >audit.yaml <<EOF
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - {level: Metadata, resources: [{resources: [secrets, configmaps, serviceaccounts/token]}]}
  - {level: Request, verbs: [get, list, watch]}
  - {level: RequestResponse}
EOF
  port=$((port + 1)) start etcd --data-dir etcd --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls "http://127.0.0.1:$((port + 2))" 2>/dev/null
  start kube-apiserver --etcd-servers "$etcd" --bind-address 127.0.0.1 --secure-port "$port" --cert-dir certificates \
    --advertise-address 192.0.2.1 --service-cluster-ip-range 10.96.0.0/16 --token-auth-file tokens.csv --authorization-mode RBAC \
    --service-account-issuer https://localhost --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --audit-policy-file audit.yaml --audit-log-path - >"$out/kubernetes-audit.json" 2>"$out/kube-apiserver.log"
  {
    kubectl config set-cluster local --server "https://127.0.0.1:$port" --insecure-skip-tls-verify
    kubectl config set-credentials admin --token "$token"
    kubectl config set-context local --cluster local --user admin
    kubectl config use-context local
    timeout 120 sh -c 'until kubectl get --raw /readyz 2>&1; do sleep 1; done'
    kube-controller-manager --kubeconfig kubeconfig --secure-port 0 --kube-api-qps 200 --use-service-account-credentials \
      --service-account-private-key-file accounts.key --logging-format json -v 2 2>"$out/kube-controller-manager.json" &
    servers="$! $servers"
    kube-scheduler --kubeconfig kubeconfig --secure-port 0 2>/dev/null &
    servers="$! $servers"
    for round in $(seq $((requests / 4000))); do
      deploy "team-$round"
    done
  } >/dev/null
}

# deploy NAMESPACE: takes three deployments through a rollout, and deletes them.
deploy() {
  local app
  kubectl create namespace "$1"
  kubectl -n "$1" wait --for create serviceaccount/default --timeout 120s
  for app in web cart search; do
    kubectl -n "$1" create deployment "$app" --image "example.com/$app:1.$RANDOM" --port 8080 --replicas $((2 + RANDOM % 12))
  done
  kubectl -n "$1" expose deployment web cart search
  kubectl -n "$1" set env deployment --all "RELEASE=$RANDOM"
  kubectl -n "$1" describe pods || true
  kubectl delete namespace "$1" --wait=false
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

for program in ${programs:-nginx apache2 caddy pgbench redis-server mongod kube-apiserver strace g++ java dmesg dpkg}; do
  if command -v "$program" >/dev/null; then
    echo "$program"
    "collect_$program"
    stop
  else
    echo "$program: not installed, skipped"
  fi
done
wc -lc "$out"/*
