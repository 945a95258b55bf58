// Runs the commands of Litestream, and restarts the lasting ones like systemd.

package main

import (
	"errors"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

const (
	restartDelay = time.Second
	stopTimeout  = 40 * time.Second
	// Ends Litestream as suddenly as SIGKILL, which Rashomon would blame on the machine.
	crashSignal = syscall.SIGHUP
)

func command(arguments ...string) *exec.Cmd { return program(os.Args[0]+".cli", arguments...) }

func program(path string, arguments ...string) *exec.Cmd {
	cmd := exec.Command(path, arguments...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd
}

type process struct {
	cmd     *exec.Cmd
	started time.Time
	exited  chan struct{}
	err     error
}

func (p *process) isRunning() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

type service struct {
	command func() *exec.Cmd
	// Runs before each start, with the number of exits since the last call of start.
	prepare func(exits int)
	mutex   sync.Mutex
	current *process
}

func (s *service) process() *process {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.current
}

func (s *service) start() { s.replace(nil, 0) }

func (s *service) replace(previous *process, exits int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.current != previous {
		return
	}
	s.prepare(exits)
	p := &process{cmd: s.command(), started: time.Now(), exited: make(chan struct{})}
	exitOn(p.cmd.Start())
	s.current = p
	go func() {
		p.err = p.cmd.Wait()
		close(p.exited)
		time.Sleep(restartDelay)
		s.replace(p, exits+1)
	}()
}

// stop returns nil if the process has exited with success.
func (s *service) stop(signal syscall.Signal) error {
	s.mutex.Lock()
	p := s.current
	s.current = nil
	s.mutex.Unlock()
	if p == nil || !p.isRunning() {
		return errors.New("not running")
	}
	_ = p.cmd.Process.Signal(signal)
	defer time.AfterFunc(stopTimeout, func() { _ = p.cmd.Process.Signal(crashSignal) }).Stop()
	<-p.exited
	return p.err
}
