package internal_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/cmd/choir/internal/upfolder"
)

func TestAwaitFollowsTheStart(t *testing.T) {
	f, never := upfolder.Folder(t.TempDir()), func() bool { return false }
	synctest.Test(t, func(t *testing.T) {
		if err := f.Await(t.Context(), io.Discard, never); err == nil {
			t.Error("no error although nothing runs")
		}
		began, awaited := time.Now(), make(chan error)
		go func() { awaited <- f.Await(t.Context(), io.Discard, never) }()
		time.Sleep(time.Second + time.Millisecond)
		started, unlock, err := f.Lock(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer unlock()
		time.AfterFunc(time.Minute, started)
		if err := <-awaited; err != nil || time.Since(began) < time.Minute {
			t.Errorf("waited %v: %v", time.Since(began), err)
		}
		if _, _, err := f.Lock(t.Context()); err == nil {
			t.Error("two have the lock")
		}
	})
}
