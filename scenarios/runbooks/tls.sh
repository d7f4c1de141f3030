#!/usr/bin/env bash
# Usage: tls.sh prepare|https|http MEMBER,... DATABASE,...
# Turns on TLS in a cluster that uses HTTP: see docs/tasks/turn-on-tls.md.
#   prepare  installs certificates, and writes FILE.http and FILE.https beside each configuration file
#   https    pauses Patroni, restarts etcd and its clients with FILE.https, and resumes Patroni
#   http     does the same with FILE.http, to go back
set -euo pipefail
shopt -s inherit_errexit

# Adapt these to your site. Of each list, a host uses the first file that it has.
etcd_files='/etc/etcd/etcd.conf.yaml /etc/etcd/etcd.conf /etc/default/etcd'
patroni_files='/etc/patroni/patroni.yml /etc/patroni/config.yml'
vip_files='/etc/default/vip-manager.yml /etc/patroni/vip-manager.yml'
etcdctl_files=/etc/profile.d/etcdctl.sh
extra_names='localhost 127.0.0.1 ::1' # by which clients reach a member, besides its addresses and host name
tls_dir=/etc/etcd-tls

fail() {
	echo "tls.sh: $*" >&2
	exit 1
}

[ $# = 3 ] || fail 'usage: tls.sh prepare|https|http MEMBER,... DATABASE,...'
[ -f "${INVENTORY-}" ] || fail 'set INVENTORY to your inventory file'
[ -n "${ETCDCTL_ENDPOINTS-}" ] || fail 'ETCDCTL_ENDPOINTS is not set; see etcdrill clientEnv'
IFS=, read -ra members <<<"$2"
IFS=, read -ra databases <<<"$3"
ca=$(dirname "$INVENTORY")/files/pki/ca
tmp=$(mktemp -d)
trap 'rm -r "$tmp"' EXIT

# on HOST COMMAND
on() {
	ssh -o ControlMaster=auto -o ControlPersist=30 -o "ControlPath=$tmp/%C" "$1" "sudo bash -ec $(printf %q "$2")"
}

# wait_for WHAT COMMAND...
wait_for() {
	local deadline=$((SECONDS + 90)) output
	until output=$("${@:2}" 2>&1); do
		((SECONDS < deadline)) || fail "timed out waiting for $1. $output"
		sleep 1
	done
}

# etcdctl_over SCHEME ARGUMENT...
etcdctl_over() {
	local plain=${ETCDCTL_ENDPOINTS//https:/http:}
	ETCDCTL_ENDPOINTS=${plain//http:/$1:} ETCDCTL_CACERT=$ca/ca.crt \
		ETCDCTL_CERT=$tmp/admin.crt ETCDCTL_KEY=$tmp/admin.key etcdctl "${@:2}"
}

# first_file HOST FILES prints nothing if the host has none of them.
first_file() { on "$1" "for f in $2; do if [ -f \$f ]; then echo \$f; break; fi; done"; }

# patroni_value HOST KEY
patroni_value() {
	on "$1" "grep -m1 '^$2:' ${patroni_file[$1]}" | awk '{ print $2 }' | tr -d "\"'"
}

declare -A etcd_file etcdctl_file patroni_file vip_file scope_of key_of
find_files() {
	local host
	for host in "${members[@]}"; do
		etcd_file[$host]=$(first_file "$host" "$etcd_files")
		etcdctl_file[$host]=$(first_file "$host" "$etcdctl_files")
		[ -n "${etcd_file[$host]}" ] || fail "$host has none of $etcd_files; adapt etcd_files"
	done
	for host in "${databases[@]}"; do
		patroni_file[$host]=$(first_file "$host" "$patroni_files")
		[ -n "${patroni_file[$host]}" ] || fail "$host has none of $patroni_files; adapt patroni_files"
		scope_of[$host]=$(patroni_value "$host" scope) || fail "Patroni's file on $host has no scope"
		key_of[$host]=${scope_of[$host]}/members/$(patroni_value "$host" name) || fail "Patroni's file on $host has no name"
		vip_file[$host]=
		if on "$host" 'systemctl -q is-active vip-manager || systemctl -q is-enabled vip-manager' 2>/dev/null; then
			vip_file[$host]=$(first_file "$host" "$vip_files")
			[ -n "${vip_file[$host]}" ] || fail "$host has none of $vip_files; adapt vip_files"
		fi
	done
	mapfile -t scopes < <(printf '%s\n' "${scope_of[@]}" | sort -u)
}

# each_file FUNCTION calls it with the host, the path and the kind of each file that changes.
each_file() {
	local host
	for host in "${members[@]}"; do
		"$1" "$host" "${etcd_file[$host]}" etcd
		[ -z "${etcdctl_file[$host]}" ] || "$1" "$host" "${etcdctl_file[$host]}" etcdctl
	done
	for host in "${databases[@]}"; do
		"$1" "$host" "${patroni_file[$host]}" patroni
		[ -z "${vip_file[$host]}" ] || "$1" "$host" "${vip_file[$host]}" vip
	done
}

# check_unit HOST FILE KIND refuses a unit on which an edit of the file would have no effect.
check_unit() {
	local unit=$3 overrides settings file
	case $3 in
	etcd) overrides='(client|peer).urls' ;;
	patroni) overrides='PATRONI_ETCD3?_(PROTOCOL|URL|PROXY|SRV|CACERT|CERT|KEY)' ;;
	vip) unit=vip-manager overrides=dcs.endpoints ;;
	*) return 0 ;;
	esac
	settings=$(on "$1" "systemctl show $unit" | awk '/^(ExecStart|Environment|EnvironmentFiles?)=/')
	while read -r file; do
		settings+=$'\n'$(on "$1" "[ ! -f $file ] || awk '!/^#/ && !(FILENAME == \"$2\" && /^ETCD_/)' $file" </dev/null)
	done < <(awk -F'[= ]' '/^EnvironmentFiles?=./ { print $2 }' <<<"$settings")
	[[ $settings == *"$2"* ]] || fail "$1 has no unit $unit that reads $2; adapt $3_files, or the unit's name in this script"
	! grep -ioE "$overrides" <<<"$settings" >&2 || fail "the unit $unit on $1 has the setting above; set it only in $2"
}

# check_health accepts the pause of an interrupted run.
check_health() {
	local status host
	status=$(etcdrill status -check -sudo 2>&1) || grep -qx 'Needs action: postgres-left-paused' <<<"$status" ||
		fail "repair the cluster first: $status"
	for host in "${databases[@]}"; do
		on "$host" 'systemctl -q is-active patroni' || fail "start the unit patroni on $host first"
	done
}

# check_site SERVING refuses a site on which the restarts would stop PostgreSQL, or leave a host behind.
check_site() {
	local status host count keys key
	each_file check_unit
	for host in "${databases[@]}"; do
		[ "$(on "$host" 'systemctl show -p KillMode patroni')" = KillMode=process ] ||
			fail "a restart of Patroni on $host would stop PostgreSQL; set KillMode=process in its unit"
	done
	status=$(etcdrill status -sudo 2>&1) || true # an interrupted run leaves the cluster unhealthy
	[[ $status != *unit-depends-on-etcd* ]] || fail "remove the dependency on etcd first: $status"
	[ -n "$1" ] || return 0
	count=$(etcdctl_over "$1" member list | wc -l)
	((count == ${#etcd_file[@]})) || fail "the cluster has $count members; list them all"
	keys=$(etcdctl_over "$1" get / --prefix --keys-only)
	while read -r key; do
		[[ " ${key_of[*]} " == *" $key "* ]] || fail "the Patroni $key uses this etcd; list its host too"
	done < <(grep -oE '[^/]+/members/[^/]+$' <<<"$keys")
}

create_ca() {
	if [ ! -e "$ca/ca.crt" ]; then
		mkdir -p "$ca"
		[ -e "$ca/ca.key" ] || (umask 077 && openssl ecparam -name prime256v1 -genkey -noout -out "$ca/ca.key")
		openssl req -new -x509 -key "$ca/ca.key" -subj /CN=etcd-ca -days 7300 -out "$ca/ca.crt" \
			-addext keyUsage=critical,keyCertSign,cRLSign # Patroni needs it under Python 3.13
	fi
	[ -f "$ca/ca.key" ] || fail "$ca has no ca.key to sign the certificates with"
}

# issue NAME COMMON_NAME EXTENSION... writes NAME.key and NAME.crt into a temporary directory.
issue() {
	local output
	openssl ecparam -name prime256v1 -genkey -noout -out "$tmp/$1.key"
	output=$(openssl req -new -key "$tmp/$1.key" -subj "/CN=$2" |
		openssl x509 -req -CA "$ca/ca.crt" -CAkey "$ca/ca.key" -set_serial "0x$(openssl rand -hex 16)" -days 3650 \
			-extfile <(printf '%s\n' authorityKeyIdentifier=keyid "${@:3}") -out "$tmp/$1.crt" 2>&1) ||
		fail "issue a certificate for $2: $output"
}

# install_certificate HOST UNIT NAME EXTENSION... gives the unit's user a new key and certificate.
install_certificate() {
	local user
	user=$(on "$1" "systemctl show -p User $2")
	user=${user#User=}
	issue "$3" "$2-$1" "${@:4}"
	on "$1" "install -D -m 0644 /dev/stdin $tls_dir/ca.crt" <"$ca/ca.crt"
	on "$1" "install -m 0644 /dev/stdin $tls_dir/$3.crt" <"$tmp/$3.crt"
	on "$1" "install -o ${user:-root} -m 0600 /dev/stdin $tls_dir/$3.key" <"$tmp/$3.key"
}

# names_of MEMBER includes every address of the host, because peers check the source of a connection.
names_of() {
	local names
	names=$(on "$1" "hostname; hostname -I; sed -nE 's|^[^#]*advertise.*//([^:[]+):.*|\1|Ip' ${etcd_file[$1]}")
	xargs -n1 <<<"$names $extra_names" | sort -u | sed -E 's/^[0-9.]+$|.*:.*/IP:&/; t; s/^/DNS:/' | paste -sd,
}

# etcd_with_tls CONTENT takes YAML or variables. trusted-ca-file alone makes etcd demand client certificates.
# With client-cert-auth and authentication, the HTTP gateway would reject Patroni's certificate.
etcd_with_tls() {
	local files=("trusted-ca-file: $tls_dir/ca.crt" "cert-file: $tls_dir/server.crt" "key-file: $tls_dir/server.key")
	sed -E '/^[a-z_-]*((client|peer).(http.)?urls|initial.cluster)[:=]/I s|http://|https://|g' <<<"$1"
	if grep -q '^ETCD_' <<<"$1"; then
		printf '%s\n' "${files[@]}" "${files[@]/#/peer-}" |
			awk -F': ' '{ gsub("-", "_", $1); print "ETCD_" toupper($1) "=" $2 }'
	else
		printf '%s\n' client-transport-security: "${files[@]/#/  }" peer-transport-security: "${files[@]/#/  }"
	fi
}

patroni_with_tls() {
	awk -v dir="$tls_dir" '
		/^[^ #]/ { in_section = /^etcd3:/ }
		in_section && /^ +[a-z]/ && !added {
			indent = substr($0, 1, match($0, /[a-z]/) - 1)
			print indent "protocol: https"
			print indent "cacert: " dir "/ca.crt"
			print indent "cert: " dir "/client.crt"
			print indent "key: " dir "/client.key"
			added = 1
		}
		in_section && /^ +(protocol|cacert|cert|key):/ { next }
		in_section && !/^ +password:/ { gsub("http://", "https://") }
		{ print }' <<<"$1"
}

vip_with_tls() {
	sed '/^etcd-[a-z]*-file:/d; /^etcd-password:/! s|http://|https://|g' <<<"$1"
	printf 'etcd-%s-file: %s\n' ca "$tls_dir/ca.crt" cert "$tls_dir/client.crt" key "$tls_dir/client.key"
}

etcdctl_with_tls() {
	echo "${1//http:/https:}"
	printf 'export ETCDCTL_%s\n' "CACERT=$tls_dir/ca.crt" "CERT=$tls_dir/server.crt" "KEY=$tls_dir/server.key"
}

# check_editable HOST FILE KIND
check_editable() {
	case $3 in
	etcd)
		on "$1" "grep -qiE '^[a-z_]*listen.client.urls.*http://' $2" ||
			fail "$2 on $1 has no client URL with HTTP; if TLS is not on yet, adapt etcd_files"
		on "$1" "! grep -qiE '^[^#]*(transport-security|cert_file)' $2" ||
			fail "$2 on $1 already has TLS settings; remove them if they are not in use"
		;;
	patroni)
		on "$1" "grep -qE '^etcd3: *(#|$)' $2" || fail "$2 on $1 has no section etcd3 with one key on each line"
		;;
	vip)
		on "$1" "grep -qE '^dcs-type:.*etcd' $2" || fail "$2 on $1 does not use etcd; take it out of vip_files"
		;;
	esac
}

# write_versions HOST FILE KIND. The copies have the owner and the mode of the file, which may contain passwords.
write_versions() {
	local old new
	old=$(on "$1" "cat $2")
	new=$("$3_with_tls" "$old")
	on "$1" "cp -p $2 $2.http; cp -p $2 $2.https; cat >$2.https" <<<"$new"
	echo "$1: $2.https"
	diff <(echo "$old") <(echo "$new") | sed -n 's/^>/  +/p' || true # diff exits with 1
}

prepare() {
	local host names
	each_file check_editable
	create_ca
	issue admin admin extendedKeyUsage=clientAuth
	check_health
	check_site http
	for host in "${members[@]}"; do
		names=$(names_of "$host")
		install_certificate "$host" etcd server "subjectAltName=$names" extendedKeyUsage=serverAuth,clientAuth
	done
	for host in "${databases[@]}"; do install_certificate "$host" patroni client extendedKeyUsage=clientAuth; done
	each_file write_versions
}

check_prepared() {
	on "$1" "test -s $2.https && { cmp -s $2 $2.http || cmp -s $2 $2.https; }" ||
		fail "$2 on $1 is not prepared, or was edited since; run prepare, or make that edit in both copies too"
}

# use_version HOST FILE replaces the file atomically, and keeps a symbolic link to it.
use_version() { on "$1" "f=\$(realpath $2); cp -p $2.$scheme \$f.next; mv \$f.next \$f"; }

# saved_pauses_are COUNT looks for etcdrill's pause in what each Patroni has saved, so it works while etcd is down.
saved_pauses_are() {
	local host saved count=0
	for host in "${databases[@]}"; do
		saved=$(on "$host" "cat $(patroni_value "$host" ' *data_dir')/patroni.dynamic.json") || return
		[[ $saved != *'"pause": "on"'* ]] || count=$((count + 1))
	done
	((count == $1))
}

# all_paused SERVING also asks etcd if it can, because a saved pause may have ended since.
all_paused() {
	local scope key
	saved_pauses_are ${#databases[@]} || return
	[ -n "$1" ] || return 0
	for scope in "${scopes[@]}"; do
		key=$(etcdctl_over "$1" get / --prefix --keys-only | grep "/$scope/config$") || return
		[[ $(etcdctl_over "$1" get "$key") =~ \"pause\":\ ?\"on\" ]] || return
	done
}

# serving_scheme prints nothing if etcd has no quorum.
serving_scheme() {
	local candidate output
	for candidate in http https; do
		if output=$(etcdctl_over "$candidate" get / 2>&1); then
			echo "$candidate"
			return
		fi
		[[ ! $output =~ etcdserver:\ (user|permission|authentication) ]] || fail 'log in as root; see etcdrill clientEnv'
	done
}

# set_peer_urls SERVING SCHEME... gives each member one peer URL for each scheme.
set_peer_urls() {
	local list id urls address
	list=$(etcdctl_over "$1" member list) || return
	while read -r id _ _ urls _; do
		address=${urls#*//}
		urls=$(printf "%s://${address%%,*}\n" "${@:2}" | paste -sd,)
		etcdctl_over "$1" member update "${id%,}" --peer-urls="$urls" || return
	done <<<"$list"
}

# restart_together UNIT HOST... does not wait for the start: a member is ready only once it has a quorum.
restart_together() {
	local host job jobs=()
	for host in "${@:2}"; do
		on "$host" "systemctl stop $1; systemctl start --no-block $1" &
		jobs+=($!)
	done
	for job in "${jobs[@]}"; do wait "$job"; done
}

# set_inventory_scheme edits the line that sets etcd_scheme. Without one, etcdrill follows the members.
set_inventory_scheme() {
	local file line
	etcdrill inventory:check | awk '$1 == "etcd_scheme" { print $NF }' | while IFS=: read -r file line; do
		[[ $file == /* ]] || file=$(dirname "$INVENTORY")/$file
		sed -i --follow-symlinks -E "$line s/(etcd_scheme[^a-z]+)https?/\1$scheme/" "$file"
	done
}

# written_since KEY REVISION. A restarted Patroni writes its keys again, with a new lease.
written_since() {
	etcdctl_over "$scheme" get / --prefix --keys-only -w fields | awk -v key="/$1\"" -v since="$2" '
		/^"Key"/ { matches = index($0, key) }
		/^"ModRevision"/ && matches && $3 > since { found = 1 }
		END { exit !found }'
}

switch_scheme() {
	local serving scope host revision
	each_file check_prepared
	issue admin admin extendedKeyUsage=clientAuth
	serving=$(serving_scheme)
	check_site "$serving"
	echo '== pause Patroni'
	if ! all_paused "$serving"; then
		check_health
		[ -n "$serving" ] || fail 'etcdctl cannot reach the cluster; see etcdrill clientEnv'
		for scope in "${scopes[@]}"; do etcdrill pausePatroni "$scope"; done
		wait_for 'every Patroni to save the pause; if you had paused one yourself, resume it' all_paused "$serving"
	fi

	echo "== restart the members with $scheme"
	# With both URLs in the member list, the members can go back even if they find no quorum.
	[ -z "$serving" ] || wait_for 'the update of the peer URLs' set_peer_urls "$serving" http https
	each_file use_version
	set_inventory_scheme
	restart_together etcd "${members[@]}"
	wait_for 'the members' etcdctl_over "$scheme" endpoint health --cluster
	wait_for 'the update of the peer URLs' set_peer_urls "$scheme" "$scheme"

	echo '== restart Patroni, and then vip-manager'
	revision=$(etcdctl_over "$scheme" get / -w fields | awk '/^"Revision"/ { print $3 }')
	all_paused "$scheme" || fail 'Patroni was resumed, so its restart would stop PostgreSQL; run etcdrill status -sudo'
	restart_together patroni "${databases[@]}"
	for host in "${databases[@]}"; do
		wait_for "Patroni on $host to reach etcd; see its log" written_since "${key_of[$host]}" "$revision"
	done
	for scope in "${scopes[@]}"; do
		wait_for "the leader key of $scope; if its primary is stopped, run etcdrill startCluster, and then this again" \
			written_since "$scope/leader" "$revision"
	done
	for host in "${databases[@]}"; do
		[ -z "${vip_file[$host]}" ] || on "$host" 'systemctl restart vip-manager'
	done

	echo '== resume Patroni'
	etcdrill startCluster
	wait_for 'Patroni to resume' saved_pauses_are 0
}

case $1 in
prepare)
	find_files
	prepare
	;;
http | https)
	scheme=$1
	find_files
	switch_scheme
	;;
*) fail "unknown phase $1; use prepare, https or http" ;;
esac
