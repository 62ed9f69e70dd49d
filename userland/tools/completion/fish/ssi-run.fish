# SPDX-License-Identifier: GPL-2.0
# fish completion for ssi-run. It completes ssi-run's options, then delegates to the wrapped command's
# completion.

complete -c ssi-run -x -a '(__fish_complete_subcommand -- --name --user --data --source --ipc --home --local-tcp --calls --health --health-interval --health-timeout --health-failures --weight --affinity)'
complete -c ssi-run -l name -x -d 'application name in the cluster'
complete -c ssi-run -l user -x -a '(__fish_complete_users)' -d 'run the command as this user'
complete -c ssi-run -l standby -d 'wait until no application of this name runs'
complete -c ssi-run -l data -x -a '(__fish_complete_directories)' -d 'directory to migrate with the application'
complete -c ssi-run -l source -x -a 'vip node' -d 'source address of outgoing connections'
complete -c ssi-run -l ipc -x -a 'own host' -d 'use a private IPC namespace or that of the host'
complete -c ssi-run -l home -x -d 'home node whose localhost the application uses'
complete -c ssi-run -l local-tcp -x -a 'plain auto spin' -d 'TCP bypass for local connections'
complete -c ssi-run -l calls -x -a 'movable all' -d 'allow only migratable system calls, or all'
complete -c ssi-run -l share -d 'load-balance the ports with other nodes'
complete -c ssi-run -l weight -x -d 'load-balancing weight'
complete -c ssi-run -l affinity -x -a 'client connection' -d 'balance per client or per connection'
complete -c ssi-run -l detach -d 'run in the background'
complete -c ssi-run -l health -x -a 'tcp: http:' -d 'health check'
complete -c ssi-run -l health-interval -x -d 'time between health checks'
complete -c ssi-run -l health-timeout -x -d 'timeout of a health check'
complete -c ssi-run -l health-failures -x -d 'consecutive failures before the application is stopped'
complete -c ssi-run -l help -d 'show help'
complete -c ssi-run -l version -d 'show the version'
