package intake

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/disk"
	"choir.example/internal/protocol/device"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"
)

// testSpool is a spool with space for four uploads of ten bytes.
type testSpool struct {
	*spool
	t       *testing.T
	stopped map[string]error // by node
}

func withSpool(t *testing.T, test func(*testing.T, testSpool)) {
	synctest.Test(t, func(t *testing.T) {
		s, err := openSpool(t.TempDir(), &disk.Gate{}, 40)
		if err != nil {
			t.Fatal(err)
		}
		test(t, testSpool{s, t, map[string]error{}})
	})
}

func (s testSpool) try(node, envelope string) (*spoolWriter, error) {
	return s.begin(sender{node: node},
		&choirv1.UploadHeader{Size: 10, Envelope: []byte(envelope), Resume: true}, 20,
		func(why error) { s.stopped[node] = why })
}

// send checks that an upload resumes at offset, and writes a chunk.
func (s testSpool) send(node, envelope string, offset int64, chunk string) *spoolWriter {
	s.t.Helper()
	w, err := s.try(node, envelope)
	if err != nil || w.offset != offset || w.write([]byte(chunk)) != nil {
		s.t.Fatalf("%+v, %v; want offset %d", w, err, offset)
	}
	return w
}

func (s testSpool) read(w *spoolWriter) (string, error) {
	e, err := w.hold()
	if err != nil {
		return "", err
	}
	defer e.release()
	var all strings.Builder
	err = e.copyTo(&all)
	return all.String(), err
}

func (s testSpool) holds(want int) {
	s.t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if files, _ := os.ReadDir(s.dir); len(files) != want || s.used != int64(10*want) {
		s.t.Errorf("%d files for %d bytes, want %d files", len(files), s.used, want)
	}
}

func TestOnlyTheSameEnvelopeResumes(t *testing.T) {
	withSpool(t, func(t *testing.T, s testSpool) {
		s.send("a", "old", 0, "xxx").end(true)
		s.send("b", "old", 0, "yyy").end(false)
		s.send("c", "", 0, "zzz").end(true) // an older node sends no envelope id
		s.send("a", "new", 0, "012").end(true)
		s.holds(1)
		broken := s.send("a", "new", 3, "345")
		w := s.send("a", "new", 6, "6789")
		broken.end(false)
		if got, err := s.read(w); got != "0123456789" || s.stopped["a"] != errTakenOver {
			t.Errorf("%q, %v; the first stream ended with %v", got, err, s.stopped["a"])
		}
		s.dropAttempt(attempt.ID{})
		w.end(true)
		s.holds(0)
	})
}

// An envelope that is waiting for its batch will be read again, so it must outlive its upload and
// no stream may modify it.
func TestHeldEnvelopeStaysAsItIs(t *testing.T) {
	withSpool(t, func(t *testing.T, s testSpool) {
		broken := s.send("a", "e", 0, "012")
		w := s.send("a", "e", 3, "3456789")
		e, err := w.hold()
		if err != nil || broken.write([]byte("xxx")) != errTakenOver {
			t.Errorf("a stream that was taken over still writes; %v", err)
		}
		broken.end(false)
		w.end(true)
		anew, err := s.begin(sender{node: "a"},
			&choirv1.UploadHeader{Size: 10, Envelope: []byte("e")}, 20, func(error) {})
		if err != nil || anew.write([]byte("xxxxxxxxxx")) != nil {
			t.Fatal(err)
		}
		anew.end(false)
		s.dropAttempt(attempt.ID{})
		s.holds(1)
		var got strings.Builder
		if err := e.copyTo(&got); err != nil || got.String() != "0123456789" {
			t.Errorf("%q, %v", &got, err)
		}
		e.release()
		s.holds(0)
	})
}

func TestPartialUploadsExpire(t *testing.T) {
	withSpool(t, func(t *testing.T, s testSpool) {
		s.send("a", "e", 0, "0").end(true)
		time.Sleep(partialUploadTTL - time.Second)
		s.send("a", "e", 1, "1").end(true)
		time.Sleep(partialUploadTTL - time.Second)
		s.holds(1)
		time.Sleep(time.Second)
		s.holds(0)
	})
}

func TestSlowUploadsCannotUseUpTheQuota(t *testing.T) {
	withSpool(t, func(t *testing.T, s testSpool) {
		for i, node := range []string{"a", "b", "c", "d"} {
			defer s.send(node, "e", 0, "0123"[:i+1]).end(false)
		}
		waits := func(node string) {
			t.Helper()
			if _, err := s.try(node, "e"); rpc.RetryAfter(err) != quotaRetry {
				t.Errorf("%s: %v, want it to wait", node, err)
			}
		}
		waits("fast")
		time.Sleep(slowAfter + time.Second)
		fast, faster := s.send("fast", "e", 0, "0"), s.send("faster", "e", 0, "0")
		waits("third") // slow uploads keep half of the space
		if len(s.stopped) != 2 || s.stopped["a"] != errQuotaFull || s.stopped["b"] != errQuotaFull {
			t.Errorf("evicted %v, want the two least advanced", s.stopped)
		}
		fast.end(false)
		faster.end(false)
		waits("a")
		s.holds(2)
	})
}

func TestPartialUploadsOfDevicesStayUntilTheirSpaceIsNeeded(t *testing.T) {
	withSpool(t, func(t *testing.T, s testSpool) {
		phone := func(i byte) string { return device.Name([]byte{i}) }
		for i := range byte(4) {
			s.send(phone(i), "e", 0, "0").end(true)
			time.Sleep(24 * time.Hour)
		}
		open := []*spoolWriter{s.send(phone(0), "e", 1, "1"), s.send("a", "e", 0, "0")}
		s.send(phone(2), "e", 1, "1").end(true) // phone 1 was idle longest
		s.send(phone(3), "e", 1, "1").end(true)
		s.evicted[sender{node: "slow"}] = true
		open = append(open, s.send("slow", "e", 0, "0"), s.send("b", "e", 0, "0"))
		if len(s.stopped) > 0 {
			t.Errorf("evicted open streams: %v", s.stopped)
		}
		for _, w := range open {
			w.end(true)
		}
		s.holds(4)
		s.dropAttempt(attempt.ID{})
		s.holds(0)
	})
}

func TestOnlyTheFirstUploadsStayInMemory(t *testing.T) {
	withSpool(t, func(t *testing.T, s testSpool) {
		files := func(want int) {
			t.Helper()
			if all, _ := os.ReadDir(s.dir); len(all) != want {
				t.Errorf("%d files, want %d", len(all), want)
			}
		}
		s.memoryLimit = 30 // more than the room that try allows
		s.send("a", "e", 0, "01234").end(true)
		b := s.send("b", "e", 0, "x")
		files(0)
		s.send("c", "e", 0, "x")
		files(1)
		b.end(false)
		s.send("d", "e", 0, "x")
		files(1)
		resumed, err := s.send("a", "e", 5, "56789").hold()
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		if err := resumed.copyTo(&got); err != nil || got.String() != "0123456789" {
			t.Errorf("the resumed upload is %q: %v", got.String(), err)
		}
	})
}
