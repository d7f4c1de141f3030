package machine

import "syscall"

// QuickExit is a signal for a member that is about to be stopped. etcd waits a second for its peers'
// connections after it has stopped its server and closed its files. After this signal, the built-in
// etcd exits without that wait. Other programs ignore the signal.
const QuickExit = syscall.SIGWINCH
