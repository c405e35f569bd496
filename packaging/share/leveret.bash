# bash completion for leveret. Commands, options, verbs and columns come from the binary's own help,
# keys from its tables, and the names of queues from the broker.

_leveret() {
    local binary=${COMP_WORDS[0]} word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD - 1]}
    local command=${COMP_WORDS[1]:-} verb='' help words i broker=()
    COMPREPLY=()
    case $before in
    --data-dir | --scratch | inspect | verify) compopt -o dirnames && return ;;
    --config | --cacertfile | -p | --vhost) return ;; # readline offers files
    --set)
        words=$("$binary" tables | grep -o '"key":"[a-z_0-9.]*"' | cut -d '"' -f 4)
        mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
        compopt -o nospace && return
        ;;
    esac
    if ((COMP_CWORD == 1)) || [[ $command == help ]]; then
        help=$("$binary" --help 2>/dev/null)
    elif [[ $command == ctl ]]; then
        for ((i = 2; i < COMP_CWORD; ++i)); do
            case ${COMP_WORDS[i]} in
            --data-dir | -p | --vhost) broker+=("${COMP_WORDS[@]:i++:2}") ;;
            -n | --node | -t | --timeout | --formatter) ((++i)) ;;
            -*) ;;
            *) verb=${verb:-${COMP_WORDS[i]}} ;;
            esac
        done
        help=$("$binary" ctl help ${verb:+"${verb#help}"} 2>/dev/null)
    else
        help=$("$binary" "$command" --help 2>/dev/null)
    fi
    # --formatter <table|json>, or --formatter TEXT:{table,json}
    [[ $before != --* ]] || words=$(sed -n "s/.*$before [A-Z]*:\{0,1\}[<{]\([a-z]*[|,][a-z|,]*\)[>}].*/\1/p" <<<"$help")
    if [[ -n $words ]]; then
        words=${words//[|,]/ }
    elif [[ $word == -* || ($COMP_CWORD -gt 1 && $command != ctl && $command != help) ]]; then
        words=$(grep -o -- '--[a-z][a-z-]*' <<<"$help")
    elif [[ -n $verb ]] && grep -q " $verb .*<\(quorum \)\?queue\(_name\)\?>" <<<"$help"; then
        # The names are not given to compgen, which would expand them as a shell does.
        while IFS= read -r words; do
            [[ $words != "$word"* ]] || COMPREPLY+=("$(printf %q "$words")")
        done < <("$binary" ctl "${broker[@]}" -s -t 2 list_queues name 2>/dev/null)
        return
    else
        words=$(sed -n 's/^ \{2,3\}\([a-z][a-z_]*\)\( .*\)\{0,1\}$/\1/p' <<<"$help")
    fi
    mapfile -t COMPREPLY < <(compgen -W "$words" -- "$word")
}
complete -o default -F _leveret leveret
