package shard

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"sync"
	"time"

	"github.com/fastpaca/context-store/shard/state"
)

const (
	// applyStall is how long one entry may take before it is reported. It is below diskStall, since
	// an entry may be applied on the log's goroutine.
	applyStall = 1500 * time.Millisecond
	// A start, verify or rescue waits for one entry for applyGiveUp, and for giveUpPerMiB more for
	// each MiB that its shard has in memory: an entry may read its whole context, which takes a
	// quarter of that at worst.
	applyGiveUp  = 30 * time.Second
	giveUpPerMiB = time.Second
	// stackMax lets a stack fit into a log line.
	stackMax = 4 << 10
)

// applier runs the commands of shards, one at a time. It turns a panic into a *Fault, and lets
// another goroutine see which command does not return. Time is counted in ticks, so that a pause of
// the whole process blames no command.
type applier struct {
	opt *Options

	mu        sync.Mutex
	running   command
	ticks     int64 // since running began
	blamed    bool  // running was reported, and not for the disk
	abandoned bool  // see supervise
}

// command is a log entry of a shard. The zero value is none.
type command struct {
	machine *state.Machine
	shard   uint32
	index   uint64
	data    []byte
}

// run calls apply, which applies c.
func (a *applier) run(c command, apply func() error) (err error) {
	a.set(c)
	defer func() {
		v := recover()
		if abandoned := a.set(command{}); abandoned {
			runtime.Goexit() // another goroutine has taken over the caller's work
		}
		if v != nil {
			err = c.fault(FaultPanic, fmt.Sprint(v), string(debug.Stack()))
		}
	}()
	err = apply()
	if a.opt.InApply != nil {
		a.opt.InApply(c.data)
	}
	return err
}

func (a *applier) set(c command) (abandoned bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running, a.ticks, a.blamed = c, 0, false
	return a.abandoned
}

func (c command) fault(kind FaultKind, reason, stack string) *Fault {
	return &Fault{
		Kind: kind, Shard: c.shard, Entry: c.index,
		Context: string(state.CommandID(c.data)), Command: state.CommandName(c.data),
		Reason: reason[:min(len(reason), stackMax/4)], Stack: stack[:min(len(stack), stackMax)],
	}
}

// tick returns for how long the current command has been running, 0 if there is none. Once that is
// applyStall, it also returns the fault, only this time. A command that waits for the disk is looked at
// again after each applyStall.
func (a *applier) tick() (running time.Duration, stuck *Fault) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running.index == 0 {
		return 0, nil
	}
	a.ticks++
	if a.ticks%ticksOf(applyStall) == 0 && !a.blamed {
		if a.running.machine.WaitsForDisk() {
			stuck = a.running.fault(FaultStuck, "it waits for the disk", "")
			stuck.onDisk = true
		} else {
			stuck = a.running.fault(FaultStuck, "it does not return", a.stack())
		}
		a.blamed = !stuck.onDisk
	}
	return time.Duration(a.ticks) * tickInterval, stuck
}

// stack returns that of the goroutine in a.run. It stops the process for a moment.
func (a *applier) stack() string {
	var all strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&all, 2) // a Builder does not fail
	const frame = "shard.(*applier).run("
	own, others := fmt.Sprintf("%s%p", frame, a), ""
	for stack := range strings.SplitSeq(all.String(), "\n\n") {
		if strings.Contains(stack, own) {
			return stack
		}
		if strings.Contains(stack, frame) {
			others += stack + "\n\n"
		}
	}
	return others // Go does not promise to print the right arguments
}

// patience returns how long supervise waits for the current command.
func (a *applier) patience() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running.machine == nil {
		return a.opt.giveUp
	}
	return a.opt.giveUp + time.Duration(a.running.machine.Bytes()>>20)*giveUpPerMiB
}

// abandon makes the goroutine of the command at this index exit, should the command ever return. It
// reports false if it has returned meanwhile.
func (a *applier) abandon(f *Fault) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.abandoned = a.running.shard == f.Shard && a.running.index == f.Entry
	return a.abandoned
}

// supervise runs work on a goroutine of its own, and waits for it. If a command does not return
// within its patience, it leaves the goroutine behind and returns the fault. The caller then owns
// all that work has used, except the machine of that shard.
func supervise(opt *Options, work func(a *applier)) *Fault {
	a := &applier{opt: opt}
	done := make(chan struct{})
	go func() {
		defer close(done)
		work(a)
	}()
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	var stuck *Fault
	for {
		select {
		case <-done:
			return nil
		case <-ticker.C:
		}
		running, found := a.tick()
		if found != nil {
			found.logStuck(opt, stuck)
			stuck = found
		}
		// The entry is sound if it waits for the disk, and nobody must be told to skip it.
		if running >= a.patience() && !stuck.onDisk && a.abandon(stuck) {
			stuck.Reason = fmt.Sprintf("it has not returned within %s", running)
			return stuck
		}
	}
}
