package localnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
	"choir.example/node"
)

const (
	lockPoll = 100 * time.Millisecond
	// quietWait is how long a wait for a node's directory lasts before it is announced.
	quietWait = time.Second
	// commandWait is how long a command waits for a node that is starting, or for another command.
	commandWait = time.Minute
)

// CheckStopped returns an error if a node is running in dir.
func CheckStopped(ctx context.Context, dir string) error {
	control, err := node.Control(ctx, dir)
	if err != nil {
		return nil
	}
	_ = control.Close() // it has sent nothing
	return usererr.WithHint(fmt.Errorf("%s: the node is already running in another process", dir),
		"stop that process first")
}

// IsBusy reports whether err means that another process has the node's directory open.
func IsBusy(err error) bool { return errors.Is(err, lockdir.ErrLocked) }

// OpenWhenFree calls `open`, which opens the node in dir in order to run it. It first waits for any
// command that is using the directory, however long that takes, and then calls `waiting` once. It
// fails at once if a node is running there.
func OpenWhenFree(ctx context.Context, dir string, waiting func(), open func() error) error {
	return retryWhileBusy(ctx, 0, waiting, func() error {
		if err := CheckStopped(ctx, dir); err != nil {
			return err
		}
		return openIfFree(dir, open)
	})
}

// connect returns a controller of the node that is running in dir, or else the result of `open`. A
// node that is starting locks its directory before it accepts connections, so connect waits until
// one of the two works.
func connect(
	ctx context.Context, dir string, waiting func(), open func() (*node.Controller, error),
) (control *node.Controller, err error) {
	err = retryWhileBusy(ctx, commandWait, waiting, func() (err error) {
		if control, err = node.Control(ctx, dir); !errors.Is(err, node.ErrNotRunning) {
			return err
		}
		return openIfFree(dir, func() (err error) {
			control, err = open()
			return err
		})
	})
	if IsBusy(err) {
		return nil, usererr.WithHint(fmt.Errorf("another process is still using %s", dir),
			"run the command again when that process has finished")
	}
	return control, err
}

// openIfFree tests the lock before it calls `open`, which may be slow or ask for a passphrase.
func openIfFree(dir string, open func() error) error {
	unlock, err := lockdir.LockDir(dir)
	if IsBusy(err) {
		return err
	}
	if err == nil { // `open` reports any other error
		unlock()
	}
	return open()
}

// retryWhileBusy repeats `try` while its error satisfies IsBusy. A limit of 0 means no limit.
func retryWhileBusy(
	ctx context.Context, limit time.Duration, waiting func(), try func() error,
) error {
	start := time.Now()
	announced := false
	for {
		err := try()
		waited := time.Since(start)
		if !IsBusy(err) || limit > 0 && waited >= limit {
			return err
		}
		if waited >= quietWait && !announced {
			announced = true
			waiting()
		}
		if err := pause.For(ctx, lockPoll); err != nil {
			return err
		}
	}
}
