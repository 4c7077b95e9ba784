#!/bin/bash
# node.sh NAME ADDRESS GATEWAY: runs containerd and kubelet on a writable copy of $NODE_ROOT. cluster.sh starts it.
set -euo pipefail
hostname "$1"
cd "$STATE/$1"
mkdir changes work root var
mount --types=overlay --options="lowerdir=$NODE_ROOT,upperdir=changes,workdir=work" overlay root
cp --archive "$NODE_ROOT/var/." var
mount --bind var root/var # containerd's overlays cannot lie on another one
mount --types=sysfs --read-only sysfs root/sys
for folder in proc dev run sys/fs/cgroup; do mount --rbind "/$folder" "root/$folder"; done
echo "127.0.0.1 localhost $1" >root/etc/hosts
sed --in-place 's/SystemdCgroup = true/SystemdCgroup = false/' root/etc/containerd/config.toml
rm root/bin/systemctl # or kubeadm would try to use it

ip link add eth0 type veth peer name "$1" netns "$STATE/network"
nsenter --net="$STATE/network" ip link set "$1" master nodes up
ip address add "$2/24" dev eth0
ip link set eth0 up
ip route add default via "$3"

cd root
pivot_root . mnt
export PATH=/usr/local/bin:/usr/sbin:/usr/bin
umount --lazy /mnt
mount --make-rshared /
containerd &>/var/log/containerd.log &
touch /var/started

protect-kernel true # only once: a second call would copy each setting onto itself, which empties it

# kubelet fails until kubeadm has written its files, and is started again, as systemd would do.
while sleep 1; do
  [ -f /var/lib/kubelet/config.yaml ] || continue
  kubelet --config=/var/lib/kubelet/config.yaml --node-ip="$2" --kubeconfig=/etc/kubernetes/kubelet.conf \
    --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf &>>/var/log/kubelet.log &
  echo $! >/run/kubelet.pid
  wait $! || echo "kubelet ended with $?"
done
