#!/bin/bash
# "box.sh cluster.sh DIRECTORY COMMAND..." runs a command beside a real Kubernetes with the machines m1 to m3, which
# does not enforce network policies. The static binaries $SPOOLRAFT and $OLD become the images example.test/spoolraft:new
# and example.test/spoolraft:old. The command can run "cluster.sh cut m2" and "cluster.sh connect m2".
set -eu
here=$(dirname "$(realpath "$0")")
wait_for() { for _ in $(seq 360); do "$@" >/dev/null 2>&1 && return; sleep 0.5; done; echo "gave up on: $*" >&2; return 1; }
daemon() { "$@" >>"$1.log" 2>&1 & }

case $1 in
cut) exec ip link set "$2" down ;;
connect) ip link set "$2" up && exec ip route add "10.244.${2#m}.0/24" via "10.200.${2#m}.2" ;;
esac

if [ "$1" = --machine ]; then
  n=$2 && mkdir -p "m$n"/{lib,log,cni} && cd "m$n" && hostname "m$n"
  mount --bind lib /var/lib && mount --bind log /var/log && touch started
  wait_for ip link set eth0 up
  ip address add "10.200.$n.2/24" dev eth0 && ip route add default via "10.200.$n.1"
  echo "{\"cniVersion\": \"0.4.0\", \"name\": \"pods\", \"type\": \"bridge\", \"isDefaultGateway\": true,
    \"ipam\": {\"type\": \"host-local\", \"subnet\": \"10.244.$n.0/24\"}}" >cni/pods.conf
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "example.test/spoolraft:idle"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
END
  daemon containerd --config containerd.toml
  for image in ../*.tar; do wait_for ctr -n k8s.io images import "$image"; done
  echo '{kind: KubeletConfiguration, apiVersion: kubelet.config.k8s.io/v1beta1, failCgroupV1: false, oomScoreAdj: 0, clusterDNS: [10.200.0.1],
    clusterDomain: cluster.local, resolvConf: "", authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow},
    evictionHard: {memory.available: 1Mi}, imageGCHighThresholdPercent: 100, volumePluginDir: /var/lib/plugins}' | sed '1i ---' >kubelet.yaml
  exec kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.200.$n.2" >>kubelet.log 2>&1
fi

# image NAME PROGRAM CONFIG writes an image that holds one static program, as "docker save" would.
image() (
  mkdir -p "image/root/data" && cd image && cp "$2" "root/${1%:*}" && chown 65532:65532 root/data && tar -C root -cf layer .
  echo "{\"architecture\": \"amd64\", \"os\": \"linux\", \"config\": {\"User\": \"65532:65532\", \"Entrypoint\": [\"/${1%:*}\"], $3},
    \"rootfs\": {\"type\": \"layers\", \"diff_ids\": [\"sha256:$(sha256sum layer | cut -c-64)\"]}}" >config
  echo "[{\"Config\": \"config\", \"RepoTags\": [\"example.test/$1\"], \"Layers\": [\"layer\"]}]" >manifest.json
  tar -cf "../${1/:/-}.tar" layer config manifest.json && rm -r ../image
)

caller=$PWD
mkdir -p "$1" && cd "$1" && shift
unset http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
export KUBECONFIG=$PWD/kubeconfig HOME=$PWD
ip address add 10.200.0.1/32 dev lo && sysctl -qw net.ipv4.ip_forward=1
"$SPOOLRAFT" cert dev pki --node api >/dev/null
echo token,admin,admin,system:masters >tokens
echo '{"apiVersion": "v1", "kind": "Config", "current-context": "k", "contexts": [{"name": "k", "context": {"cluster": "k", "user": "k"}}], "users": [{"name": "k",
  "user": {"token": "token"}}], "clusters": [{"name": "k", "cluster": {"server": "https://10.200.0.1:6443", "insecure-skip-tls-verify": true}}]}' >kubeconfig && chmod 600 kubeconfig
daemon etcd --unsafe-no-fsync --data-dir etcd
daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.200.0.1 --service-cluster-ip-range 10.96.0.0/16 --token-auth-file tokens \
  --tls-cert-file pki/api/tls.crt --tls-private-key-file pki/api/tls.key --kubelet-preferred-address-types InternalIP \
  --service-account-issuer k --service-account-key-file pki/ca.key --service-account-signing-key-file pki/ca.key
node='"Cmd": ["serve"], "Env": ["SPOOLRAFT_DATA=/data", "TMPDIR=/data"], "Volumes": {"/data": {}}'
image spoolraft:idle "$SPOOLRAFT" '"Cmd": ["idle"]'
image spoolraft:new "$SPOOLRAFT" "$node"
image spoolraft:old "$OLD" "$node"
wait_for kubectl get --raw /readyz
daemon kube-controller-manager --kubeconfig kubeconfig --secure-port 0 --leader-elect=false --flex-volume-plugin-dir plugins --root-ca-file pki/ca.crt
daemon kube-scheduler --kubeconfig kubeconfig --secure-port 0 --leader-elect=false

echo '---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer,
  metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}' >volumes.yaml
for n in 1 2 3; do
  "$here/box.sh" "$here/cluster.sh" --machine "$n" >"m$n.log" 2>&1 &
  wait_for test -e "m$n/started"
  ip link add "m$n" up type veth peer name eth0 netns "$(pgrep -P $!)"
  ip address add "10.200.$n.1/24" dev "m$n" && ip route add "10.244.$n.0/24" via "10.200.$n.2"
  for v in $(seq 12); do
    mkdir -p "m$n/v$v/lost+found" && echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: m$n-v$v}, spec: {storageClassName: local, capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce],
  local: {path: $PWD/m$n/v$v}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [m$n]}]}]}}}}"
  done >>volumes.yaml
done
kubectl create -f volumes.yaml >/dev/null

# This namespace routes between the machines, so one kube-proxy and one name server serve them all.
ip link add services up type bridge && ip route add 10.96.0.0/16 dev services src 10.200.0.1
wait_for kubectl get node m1
daemon kube-proxy --kubeconfig kubeconfig --hostname-override m1 --masquerade-all --conntrack-max-per-core 0 --oom-score-adj 0
printf 'nameserver 10.200.0.1\nsearch default.svc.cluster.local svc.cluster.local cluster.local\n' >resolv.conf && mount --bind resolv.conf /etc/resolv.conf
printf '.:53 {\nkubernetes cluster.local {\nkubeconfig kubeconfig k\nttl 30\n}\ncache 30\nloadbalance\n}\n' >Corefile && daemon coredns
for n in 1 2 3; do wait_for kubectl wait --for condition=Ready "node/m$n" --timeout 0; done
cd "$caller"
"$@"
