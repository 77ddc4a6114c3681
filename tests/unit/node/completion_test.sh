#!/bin/sh
# sh completion_test.sh SYNODCTL   what the two shells offer.
set -eu
PATH=$(dirname "$1"):$PATH

# shellcheck disable=SC2016 # for the other shell
in_bash() {
	bash -c 'source <(synodctl completion bash)
		COMP_WORDS=(synodctl "$@") COMP_CWORD=$#
		_synodctl; echo "${COMPREPLY[*]}"' bash "$@"
}

# Without a terminal zsh has none of these three.
# shellcheck disable=SC2016 # for the other shell
in_zsh() {
	zsh -fc 'compdef() { :; }; _files() { echo; }
		compadd() { shift; print -r -- ${(M)@:#$PREFIX*}; }
		source <(synodctl completion zsh)
		words=(synodctl "$@"); CURRENT=$#words; PREFIX=$words[-1]
		_synodctl' zsh "$@"
}

# offers WANTED WORD...: the last word is being typed.
offers() {
	wanted=$1
	shift
	for shell in bash zsh; do
		got=$("in_$shell" "$@")
		[ "$got" != "$wanted" ] || continue
		echo "$shell, synodctl $*: '$got', not '$wanted'" >&2
		exit 1
	done
}

offers doctor doc
offers 'show' sync sh
offers 'repair' repa
offers '' reconc
offers 'report repair' reconcile rep
offers '--dry-run' reconcile repair stock --dry
offers '--role' cert user alice --ro
offers '--join' init --j
offers '' status --j
offers 'json jsonl' status -o js
offers 'never' --color n
offers 'pause' --endpoint node -q sync pa
offers 'user' help cert u
offers 'bash zsh' completion ''
offers '' cert check ''
offers '' config apply -f ''
! synodctl completion fish 2>/dev/null
