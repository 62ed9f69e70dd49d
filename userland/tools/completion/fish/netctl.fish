# SPDX-License-Identifier: GPL-2.0
# fish completion for netssi's netctl. The candidates come from `netctl --complete`.

# Remove the completions of the unrelated program that is also called netctl.
complete -e -c netctl

function __netctl_complete
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l found ($words[1] --complete $words[2..-1] "$word" 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path "$word"
    end
end

complete -c netctl -f -a '(__netctl_complete)'
complete -c ssictl -f -a '(__netctl_complete)'
