package encodercache

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/textvalue"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/transport"
	"choir.example/privacy/seal"
)

const question = "where is my parcel"

// testKeeper is a keeper in virtual time, whose coordinator sends 1,000 bytes a second.
type testKeeper struct {
	*Cache
	t      *testing.T
	home   string
	box    *seal.Box
	file   []byte
	digest string
	want   textvalue.Rounded
	stop   func()

	guard    sync.Mutex // guards the fields below
	sent     int
	lies     bool
	room     int64
	reserved int64
}

func withKeeper(t *testing.T, test func(*testing.T, *testKeeper)) {
	t.Parallel()
	e, file := encodertest.New(t, 1)
	synctest.Test(t, func(t *testing.T) {
		k := &testKeeper{t: t, home: t.TempDir(), file: file, digest: vectors.Digest(file), room: 1 << 30}
		k.box = fedtest.Box(t, k.home)
		k.want, _ = e.Round(question)
		k.start()
		defer func() { k.stop() }()
		test(t, k)
	})
}

func (k *testKeeper) start() {
	k.Cache = Open(k.home, k.box, Deps{Copy: k.send, Reserve: k.count, Now: time.Now,
		Log: slog.New(slog.DiscardHandler)})
	ctx, cancel := context.WithCancel(k.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { k.Run(ctx) })
	k.stop = func() {
		cancel()
		wg.Wait()
		k.Close()
	}
}

func (k *testKeeper) send(ctx context.Context, c *transport.Copy) error {
	for chunk := range slices.Chunk(k.file[c.Written:], 1000) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
		k.guard.Lock()
		k.sent += len(chunk)
		if k.lies {
			chunk = make([]byte, len(chunk))
		}
		k.guard.Unlock()
		c.Written += int64(fedtest.Must(c.To.WriteAt(chunk, c.Written)))
		if err := c.Progress(c.Written, int64(len(k.file))); err != nil {
			return err
		}
	}
	return nil
}

var errNoRoom = errors.New("no room")

func (k *testKeeper) count(_ string, bytes int64) error {
	k.guard.Lock()
	defer k.guard.Unlock()
	if bytes > k.room {
		return errNoRoom
	}
	k.reserved = bytes
	return nil
}

func (k *testKeeper) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// answers checks that the keeper returns the right vector, and checks the total number of
// downloads.
func (k *testKeeper) answers(downloads int) {
	k.t.Helper()
	e, release, err := k.Acquire(k.t.Context(), k.digest)
	if err != nil {
		k.t.Fatal(err)
	}
	defer release()
	synctest.Wait()
	if got, _ := e.Round(question); !bytes.Equal(got, k.want) || k.sent != downloads*len(k.file) {
		k.t.Fatalf("vector %x after %d bytes, want %x after %d", got, k.sent, k.want,
			downloads*len(k.file))
	}
}

func (k *testKeeper) saved() string { return filepath.Join(k.home, Dir, k.digest) }

func TestAnEncoderComesOnceAndGoes(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *testKeeper) {
		if _, _, err := k.Acquire(t.Context(), k.digest); !errors.Is(err, ErrMissing) {
			t.Fatalf("an encoder that nothing wants: %v", err)
		}
		k.Want(Job("a"), k.digest)
		k.pass(5500 * time.Millisecond)
		if err := k.Check(k.digest); !errors.Is(err, ErrMissing) || k.sent != 5000 {
			t.Fatalf("after %d bytes: %v", k.sent, err)
		}
		k.stop()
		k.start() // the keeper has saved the job and resumes the download
		k.answers(1)
		k.Want(Release("m"), k.digest)
		k.Want(Job("a"))
		k.pass(idleTimeout - 2*checkInterval)
		if !k.Status()[0].Mapped {
			t.Error("the weights went early")
		}
		k.pass(2 * unusedTTL)
		if k.Check(k.digest) != nil || k.Status()[0].Mapped || k.reserved == 0 {
			t.Errorf("an idle encoder is %+v, with %d bytes reserved", k.Status(), k.reserved)
		}
		k.answers(1)
		k.Want(Release("m"))
		k.pass(unusedTTL - checkInterval)
		if !k.Have(k.digest) || k.reserved != 0 {
			t.Errorf("an unwanted encoder is %+v, with %d bytes reserved", k.Status(), k.reserved)
		}
		k.pass(2 * checkInterval)
		if _, err := os.Stat(k.saved()); err == nil || k.Have(k.digest) {
			t.Error("the file stays")
		}
	})
}

func TestADamagedFileIsFetchedAgain(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *testKeeper) {
		k.Want(Release("m"), k.digest)
		k.answers(1)

		k.stop()
		fedtest.FlipBit(t, k.saved())
		k.start()
		k.answers(2)

		if runtime.GOOS != "linux" { // other systems may not allow a mapped file to change
			return
		}
		was := fedtest.Must(os.Stat(k.saved())).ModTime()
		fedtest.FlipBit(t, k.saved()) // simulate disk corruption, which only the daily check finds
		if err := os.Chtimes(k.saved(), was, was); err != nil {
			t.Fatal(err)
		}
		k.pass(verifyInterval + 2*checkInterval)
		k.answers(3)

		e, release, _ := k.Acquire(t.Context(), k.digest)
		if err := os.Truncate(k.saved(), 0); err != nil {
			t.Fatal(err)
		}
		if got, _ := e.Round(question); got != nil {
			t.Errorf("a file without weights gave %x", got)
		}
		release()
		k.answers(4)
	})
}

func TestOtherBytesAreNeverUsed(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *testKeeper) {
		k.lies = true
		k.Want(Job("a"), k.digest)
		for k.Status()[0].Trouble == "" && !k.Have(k.digest) {
			k.pass(100 * time.Millisecond)
		}
		if k.Have(k.digest) {
			t.Fatal("it took a file of another digest")
		}
		k.guard.Lock()
		k.lies = false
		k.guard.Unlock()
		k.answers(2)
	})
}

func TestScratchNeedsRoom(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *testKeeper) {
		k.room = 100
		k.Want(Job("a"), k.digest)
		if _, _, err := k.Acquire(t.Context(), k.digest); !errors.Is(err, errNoRoom) ||
			!errors.Is(k.Check(k.digest), errNoRoom) {
			t.Errorf("got %v", err)
		}
		synctest.Wait()
		k.room = 1 << 30
		k.answers(1)
	})
}
