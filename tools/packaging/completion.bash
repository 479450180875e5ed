# SPDX-License-Identifier: BSD-3-Clause
# Bash completion for PROGRAM. Its two tables are generated from those of the program.
_PROGRAM() {
    # The words that may follow the first words of a command.
    local -A following=()
    # The kind of value of a command's options, and of its parameters by their position.
    local -A kinds=()
    local command=PROGRAM current=${COMP_WORDS[COMP_CWORD]#=}
    local word option='' kind='' position=0 offers='' socket=()
    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
        if [[ $word == = || "$command $word" == "PROGRAM help" ]]; then
            continue
        elif [[ $kind ]]; then
            [[ $option != -s && $option != --socket ]] || socket=(--socket "$word")
            kind=
        elif [[ $word == -* ]]; then
            option=$word
            kind=${kinds["$command $word"]-${kinds["PROGRAM $word"]-}}
            kind=${kind#flag}
        elif [[ " ${following[$command]-} " == *" $word "* ]]; then
            command+=" $word"
        else
            position=$((position + 1))
        fi
    done
    if [[ ! $kind && $current == -* ]]; then
        for word in "${!kinds[@]}"; do
            [[ $word != "$command --"* && $word != "PROGRAM --"* ]] || offers+=" ${word##* }"
        done
    elif [[ ! $kind ]]; then
        ((position > 0)) || offers=${following[$command]-}
        kind=${kinds["$command $position"]-}
    fi
    case $kind in
        file | payload)
            compopt -o filenames 2>/dev/null
            mapfile -t COMPREPLY < <(compgen -f -- "$current")
            return
            ;;
        port | router | policy)
            # Only the running router knows these names. compgen would expand other characters.
            offers+=" $("$1" "${socket[@]}" --timeout 1 --json tree 2>/dev/null | tr -d ' \n' |
                sed -n "s/.*\"values\":.*\"$kind\":\[\([^]]*\)\].*/\1/p" | tr -c 'A-Za-z0-9._-' ' ')"
            ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$current")
}
complete -F _PROGRAM PROGRAM
