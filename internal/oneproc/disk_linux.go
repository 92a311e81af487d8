package oneproc

import (
	"os"
	"runtime"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Disk syncs and writes files and keeps the processor meanwhile, if the process has only one.
//
// Go takes the processor from a goroutine that is in a system call for more than some 20 us, and
// gives it to another thread. That is a monitor thread that looks every 20 us, a thread to wake,
// and one to put to sleep when the sync ends, 50 us later: as much work as the sync saves. While
// Disk keeps the processor, the operating system runs another process, such as another node or the
// client, and the requests that arrive meanwhile are answered together.
//
// A plain fdatasync cannot be kept safely: on a disk that hangs, nothing of the process would run
// any more, the watchdog included. So Linux AIO starts the sync, which returns at once, and Disk
// waits for its end for at most maxKept. Past that, the rest is an ordinary system call. Without
// AIO, all of it is.
//
// With more processors this would be a loss: other goroutines could use this one.
//
// Sync and Write return tried as false if the operation was not to be kept or cannot be. Then
// nothing has been done, and the caller makes the ordinary call.
type Disk struct {
	mu     sync.Mutex // held during the one operation that is kept; others take the ordinary way
	ctx    uintptr    // the kernel's AIO context; 0: not asked for yet
	broken bool       // there is no AIO here, or not for these files
	rest   int        // so many operations are not kept, since one took long
	next   int        // and so many after the next one, if that takes long as well
	limit  time.Duration

	cb    iocb
	cbs   [1]*iocb
	pin   runtime.Pinner // of the bytes of a write under way
	event ioEvent

	done, long int // operations that were kept; those of them that took too long
}

const (
	// maxKept bounds how long nothing else of this process runs. A disk worth waiting for takes 40
	// to 100 us, and as much again until a kernel thread that ends the sync gets a busy processor.
	// The kernel adds the timer slack of the thread.
	maxKept = 500 * time.Microsecond
	// maxRest bounds how many operations are not kept after some that took too long: a slow disk
	// costs maxKept once in so many. One alone says little: even a fast disk has two to five in a
	// hundred, most of which waited for a processor. So after the first it is one, and twice as
	// many after each that follows it.
	maxRest = 16
	// maxKeptBytes is the longest write that is kept. Most disks need more than maxKept for a
	// longer one.
	maxKeptBytes = 256 << 10
)

// NewDisk returns a Disk. One is enough for all files of a process.
func NewDisk() *Disk { return &Disk{limit: maxKept} }

// Kept is the number of operations during which the processor was kept.
func (d *Disk) Kept() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.done
}

// Sync is fdatasync.
func (d *Disk) Sync(f *os.File) (tried bool, err error) {
	if !d.begin() {
		return false, nil
	}
	defer d.mu.Unlock()
	defer runtime.KeepAlive(f) // its descriptor stays open
	d.cb = iocb{opcode: iocbFdsync, fd: uint32(f.Fd())}
	d.cbs[0] = &d.cb
	n, _, errno := unix.RawSyscall(unix.SYS_IO_SUBMIT, d.ctx, 1, uintptr(unsafe.Pointer(&d.cbs)))
	if errno != 0 || n != 1 {
		d.broken = true
		return false, nil
	}
	d.await()
	if d.event.res < 0 {
		return true, unix.Errno(-d.event.res)
	}
	return true, nil
}

// Write is pwrite to a file that was opened with O_DIRECT and O_DSYNC: a write with its sync.
//
// Unlike a sync, it may block when it is started, for example until a block of the file's map has
// been read. So the scheduler hears of that call.
func (d *Disk) Write(f *os.File, p []byte, off int64) (tried bool, n int, err error) {
	if len(p) > maxKeptBytes || !d.begin() {
		return false, 0, nil
	}
	defer d.mu.Unlock()
	defer runtime.KeepAlive(f)
	// The kernel reads p until await returns, beyond the system call that starts the write. Nothing
	// else refers to p for the collector meanwhile.
	d.pin.Pin(unsafe.SliceData(p))
	defer d.pin.Unpin()
	d.cb = iocb{
		opcode: iocbWrite, fd: uint32(f.Fd()), off: off,
		buf: uint64(uintptr(unsafe.Pointer(unsafe.SliceData(p)))), bytes: uint64(len(p)),
	}
	d.cbs[0] = &d.cb
	started, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, d.ctx, 1, uintptr(unsafe.Pointer(&d.cbs)))
	if errno != 0 || started != 1 {
		return false, 0, nil // an ordinary write follows, and says what is wrong
	}
	d.await()
	if d.event.res < 0 {
		err := unix.Errno(-d.event.res)
		// An ordinary write repeats these two.
		return err != unix.EINTR && err != unix.EAGAIN, 0, err
	}
	return true, int(d.event.res), nil
}

// begin says whether an operation may be kept now. If so, it has taken the lock.
func (d *Disk) begin() bool {
	if !Here() || !d.mu.TryLock() {
		return false
	}
	switch {
	case d.broken:
	case d.rest > 0:
		d.rest--
	case d.ctx == 0 && !d.setup():
		d.broken = true
	default:
		return true
	}
	d.mu.Unlock()
	return false
}

// await waits for the operation that was started.
func (d *Disk) await() {
	limit := unix.NsecToTimespec(int64(d.limit))
	n, _, _ := unix.RawSyscall6(unix.SYS_IO_GETEVENTS, d.ctx, 1, 1,
		uintptr(unsafe.Pointer(&d.event)), uintptr(unsafe.Pointer(&limit)), 0)
	inTime := n == 1 // or time is up, or a signal came
	d.pace(inTime)
	if !inTime {
		d.long++
		d.wait()
	}
	d.done++
}

// pace sets how many operations are not kept after one that was (maxRest). inTime: that one ended
// within the limit.
func (d *Disk) pace(inTime bool) {
	if inTime {
		d.next = 0
		return
	}
	d.rest = max(1, d.next)
	d.next = min(2*d.rest, maxRest)
}

// setup gets an AIO context. A sandbox may allow that and forbid to ask for events; then a sync
// could be started and not waited for. So setup asks for events while there are none.
func (d *Disk) setup() bool {
	_, _, errno := unix.RawSyscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&d.ctx)), 0)
	if errno != 0 {
		return false
	}
	_, _, errno = unix.RawSyscall6(unix.SYS_IO_GETEVENTS, d.ctx, 0, 1,
		uintptr(unsafe.Pointer(&d.event)), uintptr(unsafe.Pointer(&unix.Timespec{})), 0)
	return errno == 0 || errno == unix.EINTR
}

// wait waits for the operation that was started, as long as it takes.
func (d *Disk) wait() {
	for {
		n, _, errno := unix.Syscall6(unix.SYS_IO_GETEVENTS, d.ctx, 1, 1,
			uintptr(unsafe.Pointer(&d.event)), 0, 0)
		switch {
		case n == 1:
			return
		case errno != 0 && errno != unix.EINTR:
			d.broken = true // the end of this sync must not be taken for that of a later one
			panic("oneproc: io_getevents: " + errno.Error() +
				": a sync was started and its end cannot be learnt; restart the node and report this")
		}
	}
}

// iocb and ioEvent are the kernel's (linux/aio_abi.h). Fields without a name are 0 or not used.
type iocb struct {
	_      [2]uint64 // data, key, flags
	opcode uint16
	_      uint16
	fd     uint32
	buf    uint64
	bytes  uint64
	off    int64
	_      [2]uint64 // flags
}

type ioEvent struct {
	_   [2]uint64 // data, iocb
	res int64     // bytes written, or 0 of a sync; or a negative error number
	_   int64
}

const (
	iocbWrite  = 1
	iocbFdsync = 3
)
