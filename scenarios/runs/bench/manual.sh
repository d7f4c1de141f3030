#!/bin/sh
# The manual script that `bench -lab=container` compares etcdrill with: ssh, openssl and
# etcdctl, as an experienced administrator would script them. It sends each host one script
# per step, works on hosts in parallel where etcd allows it, and never waits a fixed time.
# It has no preflight checks, takes no backup and cannot resume, so do not run it on a real
# cluster.
#
# MEMBERS lists the hosts that are members now, or that createCluster is to make members.
# SSH_CONFIG is the configuration file of ssh.
set -eu

# on HOST runs its standard input as root on the host.
on() { ssh -F "$SSH_CONFIG" "$1" sudo sh -eus; }

# each FUNCTION HOST... calls the function for all hosts in parallel.
each() {
	function=$1 jobs=
	shift
	for host; do
		"$function" "$host" &
		jobs="$jobs $!"
	done
	for job in $jobs; do wait "$job"; done
}

name() { echo "etcd-${1##*.}"; }

peers() {
	list=
	for host; do list=$list,etcd-${host##*.}=https://$host:2380; done
	echo "${list#,}"
}

endpoints() {
	list=
	for host; do list=$list,https://$host:2379; done
	echo "${list#,}"
}

# etcdctl_env HOST... prints the environment in which etcdctl talks to these hosts.
etcdctl_env() {
	echo "export ETCDCTL_ENDPOINTS=$(endpoints "$@")"
	echo "export ETCDCTL_CACERT=/etc/etcd/ca.crt ETCDCTL_CERT=/etc/etcd/server.crt ETCDCTL_KEY=/etc/etcd/server.key"
}

# certify NAME OPTION... makes a key and a certificate in files/pki.
certify() {
	to=files/pki/$1
	shift
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -keyout "$to.key" -out "$to.crt" "$@"
}

# start HOST prints the script that configures and starts a member with $initial and $state.
# The unit has Type=notify, so the script ends when the member serves.
start() {
	member=$(name "$1")
	certify "etcd/$member" -subj "/CN=$member" -CA files/pki/ca/ca.crt -CAkey files/pki/ca/ca.key \
		-addext basicConstraints=CA:FALSE -addext "subjectAltName=IP:$1,IP:127.0.0.1"
	cat <<END
install -d -o etcd -g etcd -m 0700 /etc/etcd /data/etcd
cd /etc/etcd
echo '$(cat files/pki/ca/ca.crt)' >ca.crt
echo '$(cat "files/pki/etcd/$member.crt")' >server.crt
echo '$(cat "files/pki/etcd/$member.key")' >server.key
echo 'name: $member
data-dir: /data/etcd
initial-cluster: $initial
initial-cluster-state: $state
initial-advertise-peer-urls: https://$1:2380
listen-peer-urls: https://$1:2380
listen-client-urls: https://$1:2379,https://127.0.0.1:2379
advertise-client-urls: https://$1:2379
client-transport-security: {cert-file: /etc/etcd/server.crt, key-file: /etc/etcd/server.key, trusted-ca-file: /etc/etcd/ca.crt}
peer-transport-security: {cert-file: /etc/etcd/server.crt, key-file: /etc/etcd/server.key, trusted-ca-file: /etc/etcd/ca.crt}' >etcd.conf
echo '$environment' >/etc/profile.d/etcdctl.sh
echo '[Service]
Type=notify
User=etcd
ExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf
Restart=on-failure
[Install]
WantedBy=multi-user.target' >/etc/systemd/system/etcd.service
systemctl enable --now etcd
END
}

found() { start "$1" | on "$1"; }

# refresh HOST writes the new member list into the files of a member.
refresh() {
	on "$1" <<END
sed -i 's|^initial-cluster:.*|initial-cluster: $initial|' /etc/etcd/etcd.conf
echo '$environment' >/etc/profile.d/etcdctl.sh
END
}

# becomes HOST... sets what the files say about the members.
becomes() { initial=$(peers "$@") environment=$(etcdctl_env "$@"); }

# id_of HOST prints a command substitution that yields the ID of the host's member.
id_of() { echo "\$(etcdctl member list | grep -F '//$1:2380' | cut -d, -f1)"; }

procedure=$1 subject=${2-}
# shellcheck disable=SC2086 # MEMBERS is a list of addresses
set -- $MEMBERS
case $procedure in
createCluster)
	mkdir -p files/pki/ca files/pki/etcd
	certify ca/ca -subj /CN=etcd-ca
	state=new
	becomes "$@"
	each found "$@"
	;;
addMember)
	state=existing
	becomes "$@" "$subject"
	on "$1" <<END
$(etcdctl_env "$@")
etcdctl member add $(name "$subject") --learner --peer-urls=https://$subject:2380
END
	on "$subject" <<END
$(start "$subject")
$(etcdctl_env "$@")
id=$(id_of "$subject")
timeout 60 sh -c "until etcdctl member promote \$id; do sleep 0.1; done"
END
	each refresh "$@"
	;;
removeMember)
	for host; do
		shift
		[ "$host" = "$subject" ] || set -- "$@" "$host"
	done
	becomes "$@"
	each refresh "$@"
	on "$subject" <<END
$(etcdctl_env "$subject")
etcdctl move-leader $(id_of "$1") || : # only the leader accepts it
$environment
etcdctl member remove $(id_of "$subject")
systemctl disable --now etcd
mv /data/etcd/member /data/etcd/removed.$$
END
	;;
restart) # etcd hands the leadership over when it is stopped
	for host; do
		on "$host" <<END
systemctl restart etcd
$(etcdctl_env "$host")
etcdctl endpoint health
END
	done
	;;
*)
	echo "the script has no procedure $procedure" >&2
	exit 2
	;;
esac
