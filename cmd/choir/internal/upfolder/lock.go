package upfolder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
)

// choir up holds two file locks, which the operating system releases when the process exits for any
// reason.
const (
	// choir up holds this lock until its nodes serve predictions or its start-up stops making
	// progress.
	startingLock = ".starting.lock"
	runningLock  = ".running.lock"
)

const (
	pollInterval = 50 * time.Millisecond
	// lockTimeout is how long Lock keeps trying to acquire a lock. Retries are needed because other
	// commands test whether choir up is running by briefly acquiring the same lock.
	lockTimeout = time.Second
	// startGrace is how long [Folder.Await] waits for `choir up` to acquire its locks. The wait is
	// needed if `choir up` has only just been started in the background.
	startGrace = 3 * time.Second
)

// Lock prevents a second `choir up` from running in the directory. It returns two functions. Call
// `started` at the end of start-up to unblock [Folder.Await]; repeated calls are safe. Call
// `unlock` to release the lock.
func (f Folder) Lock(ctx context.Context) (started, unlock func(), err error) {
	endStart, err := f.lock(ctx, startingLock)
	if err != nil {
		return nil, nil, err
	}
	endRun, err := f.lock(ctx, runningLock)
	if err != nil {
		endStart()
		return nil, nil, err
	}
	started = sync.OnceFunc(endStart)
	return started, func() {
		endRun()
		started()
	}, nil
}

func (f Folder) lock(ctx context.Context, name string) (unlock func(), err error) {
	for left := lockTimeout; ; left -= pollInterval {
		unlock, err = lockdir.Lock(f.Path(name))
		if !errors.Is(err, lockdir.ErrLocked) {
			return unlock, err
		}
		if left <= 0 || pause.For(ctx, pollInterval) != nil {
			return nil, usererr.WithHint(fmt.Errorf("choir up is already running in %s", f),
				"use the running federation from a second terminal, or stop it with Ctrl-C and start it again")
		}
	}
}

func (f Folder) isLocked(name string) bool {
	if !exists(f.Path(name)) {
		return false
	}
	unlock, err := lockdir.Lock(f.Path(name))
	if err == nil {
		unlock()
	}
	return errors.Is(err, lockdir.ErrLocked)
}

// Await waits until `choir up` has finished starting in the directory. It returns an error if the
// federation is not running.
//
// The node or coordinator that the caller needs may also be running without `choir up`. The
// runsSeparately callback reports this case, in which Await succeeds.
func (f Folder) Await(ctx context.Context, stderr io.Writer, runsSeparately func() bool) error {
	printed := false
	for grace := startGrace; grace > 0; grace -= pollInterval {
		// `choir up` acquires startingLock before runningLock, so test the locks in the opposite
		// order. Otherwise, if `choir up` acquired both locks between the two tests, it would
		// appear to have finished starting.
		running := f.isLocked(runningLock)
		switch {
		case f.isLocked(startingLock):
			if !printed {
				fmt.Fprintln(stderr, "choir: waiting for choir up to finish starting")
			}
			printed, grace = true, startGrace
		case running || runsSeparately():
			return nil
		}
		if pause.For(ctx, pollInterval) != nil {
			return errors.New("interrupted")
		}
	}
	if err := f.CheckOriginal(); err != nil {
		return err
	}
	return usererr.WithHint(fmt.Errorf("the federation in %s is not running", f),
		"start it in another terminal: choir up "+cli.ShellQuote(string(f)))
}

// Nearest returns the working directory or its nearest ancestor that contains a shops.yaml, whether
// or not choir up has run there. It returns "" if there is none.
func Nearest() Folder { return Enclosing(".") }

// Enclosing is like Nearest, but starts at the given directory, which need not exist.
func Enclosing(dir string) Folder {
	dir, err := filepath.Abs(dir)
	for err == nil {
		if list := filepath.Join(dir, shopsfile.Name); exists(list) && isOwnedByUser(list) {
			return Folder(dir)
		}
		if dir == filepath.Dir(dir) {
			break
		}
		dir = filepath.Dir(dir)
	}
	return ""
}
