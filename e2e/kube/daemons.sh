# How up.sh and node.sh issue certificates and start daemons. Sourced after lib.sh, never run.

key() { openssl ecparam -genkey -name prime256v1 -noout -out "$1"; }

cert() { # name subject usage [alternative names]: in the current folder
    key "$1.key"
    openssl req -new -key "$1.key" -subj "$2" 2>/dev/null |
        openssl x509 -req -CA "$KUBE_DIR/pki/ca.crt" -CAkey "$KUBE_DIR/pki/ca.key" \
            -set_serial "0x$(openssl rand -hex 8)" -days 30 -out "$1.crt" \
            -extfile <(printf 'keyUsage=digitalSignature\nextendedKeyUsage=%s\n%s\n' "$3" "${4:+subjectAltName=$4}") 2>/dev/null
}

conf() { # name subject: a client certificate and a kubeconfig that holds it
    cert "$1" "$2" clientAuth
    cat >"../$1.conf" <<C
apiVersion: v1
kind: Config
current-context: e2e
clusters: [{name: e2e, cluster: {server: "$API", certificate-authority-data: $(base64 -w0 "$KUBE_DIR/pki/ca.crt")}}]
contexts: [{name: e2e, context: {cluster: e2e, user: e2e}}]
users: [{name: e2e, user: {client-certificate-data: $(base64 -w0 "$1.crt"), client-key-data: $(base64 -w0 "$1.key")}}]
C
    chmod 600 "../$1.conf"
}

start() { # name command...: in the node's cgroup, in a new session, with pid and log in files
    local name=$1 cgroup; shift
    cgroup=$(cg_daemons)$NODE_PATH
    mkdir -p "$cgroup"
    ( exec 9>&-; echo $BASHPID >"$cgroup/cgroup.procs"; exec setsid "$@" ) </dev/null >"$KUBE_DIR$NODE_PATH/log/$name.log" 2>&1 &
    echo $! >"$RUN$NODE_PATH/$name.pid"
}

wait_for() { # what seconds command...
    local what=$1 n=$(($2 * 10)); shift 2
    until "$@" >/dev/null 2>&1; do
        n=$((n - 1)); [ $n -gt 0 ] || { echo "no $what; see $KUBE_DIR$NODE_PATH/log" >&2; "$@" >&2 || :; exit 1; }
        sleep 0.1
    done
    echo "started: $what"
}

k() { "$KUBE_BIN/kubectl" --kubeconfig "$KUBE_DIR/admin.conf" "$@"; }
