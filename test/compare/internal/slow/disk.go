package slow

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Disk delays every fsync and fdatasync of some processes. A seccomp filter makes the kernel
// hold these system calls until the Disk lets them continue. Other system calls are not
// intercepted, so this costs far less CPU time than FUSE or ptrace. It needs Linux 5.19, but no
// privileges.
type Disk struct {
	Delay   time.Duration // the delay that is added to each real fsync
	Delayed atomic.Int64  // the number of delayed system calls
}

// Attach applies the delay to the calling thread and to the processes that it starts. The caller
// must be locked to its thread and never unlock it.
func (d *Disk) Attach() error {
	const equals = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: equals, K: unix.SYS_FSYNC, Jt: 2},
		{Code: equals, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot delay fsync: %w", err)
	}
	// Without WAIT_KILLABLE_RECV, a signal would restart the system call and its delay.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("cannot delay fsync, which needs seccomp notifications and Linux 5.19: %w", errno)
	}
	go d.serve(int(listener))
	return nil
}

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id uint64
	_  [72]byte
}

// response is the kernel's struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     [12]byte
	flags uint32
}

// serve receives the intercepted system calls, and lets each continue after d.Delay. It returns when the
// last thread with the seccomp filter has exited.
func (d *Disk) serve(listener int) {
	defer unix.Close(listener)
	var held sync.WaitGroup
	defer held.Wait()
	for {
		events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(events, -1); err == unix.EINTR {
			continue
		} else if err != nil || events[0].Revents&unix.POLLHUP != 0 {
			return
		}
		var n notification
		if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)) != 0 {
			continue // The thread that made the system call was interrupted.
		}
		d.Delayed.Add(1)
		held.Go(func() {
			// Use nanosleep, because Go's timers can be a millisecond late, which is half of a typical delay.
			left := unix.NsecToTimespec(int64(d.Delay))
			for unix.Nanosleep(&left, &left) == unix.EINTR {
			}
			r := response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
			for ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r)) == unix.EINTR {
			}
		})
	}
}

func ioctl(fd int, request uintptr, argument unsafe.Pointer) unix.Errno {
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument))
	return errno
}
