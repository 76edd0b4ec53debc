# Stand-ins for the machines of install.md. Machine N is the directory $TMPDIR/N, and has the address 10.0.0.N on the loopback
# interface of a network namespace.
units=$PWD/cmd/understudy/deploy
ip link set lo up
for n in 1 2 3; do ip address add 10.0.0.$n/32 dev lo; done

# on N COMMANDS runs commands in the shell of a machine, which keeps its exported variables.
on() (
	machine=$1 root=$TMPDIR/$1
	mkdir -p "$root"
	cd "$root"
	if [[ -e variables ]]; then source ./variables; fi
	eval "$(localize <<<"$2")"
	export -p >variables
)

localize() { sed -E -e "s#/(etc|var)/#$root&#g" -e "s/^SELF=.*/SELF=10.0.0.$machine/" -e 's/ -g understudy//' -e 's#/usr/bin/##'; }

# apt installs the files of the package. The machines share 127.0.0.1, so each gets its own HTTP address.
apt() {
	mkdir -p "$root"/{etc/understudy,var/lib/understudy}
	understudy gen env | localize >"$root/etc/understudy/understudy.env"
	echo "UNDERSTUDY_HTTP=127.0.0.$machine:7200" >>"$root/etc/understudy/understudy.env"
}

# systemctl runs the command of a unit with only the unit's settings.
systemctl() {
	local unit=${!#}
	case $* in
	*.timer | "enable $unit") ;;
	"start understudy-backup") (execute "$unit") ;;
	"restart $unit" | "enable --now $unit")
		stop TERM "$unit"
		background "$unit" execute "$unit"
		;;
	*) return 1 ;;
	esac
}

execute() {
	local file=$units/$1.service
	unset "${!UNDERSTUDY_@}"
	mkdir -p "$root/var/lib/$(sed -n 's/^StateDirectory=//p' "$file")"
	export $(sed -n 's/^Environment=//p' "$file") $(grep '^[A-Z]' "$root/etc/understudy/understudy.env")
	eval "exec $(sed -n 's/^ExecStart=//p' "$file" | localize)"
}

# background NAME COMMAND... starts a process, which holds a lock on its PID file until it exits.
background() {
	exec 9>"$root/$1.pid"
	flock 9
	"${@:2}" >>"$root/$1.log" 2>&1 &
	echo $! >&9
	exec 9>&-
}

# stop SIGNAL NAME ends a process, and waits for it.
stop() {
	local file=$root/$2.pid
	if [[ -e $file ]]; then
		kill -"$1" "$(<"$file")"
		flock "$file" rm "$file"
	fi
}

# lose N... destroys machines with their disks.
lose() {
	for n; do
		on "$n" 'stop KILL understudy-archive; stop KILL understudy'
		rm -r "${TMPDIR:?}/$n"
	done
}

eventually() {
	local end=$((SECONDS + 60))
	until "$@"; do
		((SECONDS < end)) || return 1
		sleep 0.2
	done
}

fails() { ! "$@"; }
