package upfolder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
)

// choir up holds two locks, which end with its process however that ends.
const (
	startingLock = ".starting.lock" // until the nodes serve, or it is clear that they will not soon
	runningLock  = ".running.lock"
)

const (
	pollInterval = 50 * time.Millisecond
	// how long Lock tries, because commands that look at a lock hold it for a moment
	lockTimeout = time.Second
	// how long a choir up that a script has just put into the background may need to take its locks
	startGrace = 3 * time.Second
)

// Lock keeps a second choir up out of the folder until unlock is called. Commands that Await the
// start wait until started is called, which may be repeated.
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
			return nil, usererr.WithHint(fmt.Errorf("choir up runs in %s already", f),
				"use it from a second terminal, or stop it with Ctrl-C and start it again")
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

// Await waits while choir up starts in the folder. It returns an error if nothing runs there.
// runsSeparately reports whether the part that the caller needs runs without choir up.
func (f Folder) Await(ctx context.Context, stderr io.Writer, runsSeparately func() bool) error {
	printed := false
	for grace := startGrace; grace > 0; grace -= pollInterval {
		running := f.isLocked(runningLock) // first, because it is taken second
		switch {
		case f.isLocked(startingLock):
			if !printed {
				fmt.Fprintln(stderr, "choir: waiting for choir up, which is starting")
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
	return usererr.WithHint(fmt.Errorf("the federation in %s does not run", f),
		"start it in another terminal: choir up "+cli.ShellQuote(string(f)))
}

// Nearest returns the working directory, or the nearest one above it, that has a shops.yaml,
// whether it is started or not. It returns "" if there is none.
func Nearest() Folder {
	dir, err := os.Getwd()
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
