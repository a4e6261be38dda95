package rounds

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/internal/textencoder/encodertest"
	"choir.example/internal/textencoder/vectors"
	choirv1 "choir.example/proto/choir/v1"
)

// textJob returns a job with a text column that uses an encoder. The JSON in keys is added to that
// column.
func (l *testLeader) textJob(keys string) *choirv1.JobSpec {
	spec := l.trainingJob(1, fedavg.Settings{})
	s, err := schemas.ParseSchema([]byte(`{"name":"asks","unit":"question","label":"y","columns":[` +
		`{"name":"q","kind":"text","encoder":"tiny"` + keys + `},` +
		`{"name":"y","kind":"boolean","required":true}]}`))
	l.must(err)
	spec.Examples, spec.Schema = nil, s.Encode()
	return spec
}

func resolved(file []byte, dim int) string {
	return fmt.Sprintf(`,"digest":%q,"dim":%d`, vectors.Digest(file), dim)
}

func TestCheckEncoders(t *testing.T) {
	_, file := encodertest.New(t, 1)
	withLeader(t, "", func(t *testing.T, l *testLeader) {
		other := []byte("a batch of updates")
		for _, body := range [][]byte{file, other} {
			_, err := l.StoreBlob(t.Context(), body)
			l.must(err)
		}
		l.must(l.CheckEncoders(t.Context(), l.textJob(resolved(file, encodertest.Dim))))
		for want, keys := range map[string]string{
			"but not its digest":      "",
			"do not have the encoder": resolved([]byte("absent"), encodertest.Dim),
			"read encoder":            resolved(other, encodertest.Dim),
			"dim is 7":                resolved(file, 7),
		} {
			err := l.CheckEncoders(t.Context(), l.textJob(keys))
			if !errors.Is(err, ErrEncoder) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		spec := l.textJob(resolved(file, encodertest.Dim))
		whole := state.EncoderBlobs(spec)
		l.must(jobspec.Outline(spec))
		if len(whole) != 1 || !slices.Equal(whole, state.EncoderBlobs(spec)) {
			t.Errorf("an outline names %v, and its job %v", state.EncoderBlobs(spec), whole)
		}
	})
}

func TestPublicTextsAreEncodedOnce(t *testing.T) {
	e, file := encodertest.New(t, 1)
	withLeader(t, "", func(t *testing.T, l *testLeader) {
		id, err := l.blobs.Put(file)
		l.must(err)
		set, err := l.StoreBlob(t.Context(), []byte("q,y\n,true\nmy card,false\n"))
		l.must(err)
		spec := l.textJob(resolved(file, encodertest.Dim))
		schema, err := jobspec.Schema(spec)
		l.must(err)
		want := make([]float64, textvalue.Values)
		vector, _ := e.Round("my card")
		textvalue.PutVector(want, vector)
		for range 2 {
			rows, err := l.publicRows(t.Context(), "public", schema, spec, set[:])
			l.must(err)
			if rows[0][0] != 0 || !slices.Equal(rows[1][:len(want)], want) {
				t.Errorf("the rows begin with %v and %v", rows[0][:3], rows[1][:3])
			}
			_ = os.Remove(l.blobs.Path(id)) // the second call must not need the encoder
		}
		l.vectors.prune(l.Replica.State())
		if _, err := l.publicRows(t.Context(), "public", schema, spec, set[:]); err == nil {
			t.Error("vectors stay without a job")
		}
	})
}

func TestRoundsWaitForNodesThatPrepare(t *testing.T) {
	tier.Long.Require(t)
	for last, invited := range map[time.Duration]string{time.Minute: "a b c d", time.Hour: "a b c"} {
		t.Run(last.String(), func(t *testing.T) {
			withLeader(t, "a b c d", func(t *testing.T, l *testLeader) {
				l.arrive("a b c d")
				spec := l.textJob(resolved(nil, encodertest.Dim))
				spec.MaxAttempts = 1
				l.submit(spec)
				key := l.invited("a b c d").Key(testJob)
				for _, node := range []string{"a", "b", "c", "d"} {
					l.says(node, &choirv1.PollRequest{Declined: []*choirv1.Decline{{Key: key}},
						Unfit: []*choirv1.Unfit{{Job: testJob, Reason: "it fetches", Preparing: true}}})
				}
				l.logged("OpenRound AbandonRound")
				for _, node := range []string{"a", "b", "c"} {
					l.says(node, &choirv1.PollRequest{})
				}
				l.pass(min(last, preparingWait-time.Second))
				l.logged("")
				if last < preparingWait {
					l.says("d", &choirv1.PollRequest{})
				}
				l.pass(3 * time.Second)
				l.invited(invited)
			})
		})
	}
}

// A node that declined an attempt may finish fetching its encoder before that attempt ends.
func TestAShortPreparationCostsNoAttempt(t *testing.T) {
	for _, c := range []struct {
		reason string
		cause  *choirv1.Reason
		fails  bool
	}{
		{"it fetches the encoder", nil, false}, // from an older node
		{"it is still encoding its texts", nil, false},
		{"it is paused", nil, true},
		{"reworded", &choirv1.Reason{Code: string(reasons.FetchesEncoder)}, false},
		{"it fetches the encoder", &choirv1.Reason{Code: string(reasons.Resting)}, true},
	} {
		t.Run(c.reason, func(t *testing.T) {
			withLeader(t, "a b", func(t *testing.T, l *testLeader) {
				l.arrive("a b")
				spec := l.textJob(resolved(nil, encodertest.Dim))
				spec.MaxAttempts = 1
				l.submit(spec)
				key := l.invited("a b").Key(testJob)
				for _, node := range []string{"a", "b"} {
					l.says(node, &choirv1.PollRequest{Declined: []*choirv1.Decline{
						{Key: key, Reason: c.reason, Cause: c.cause}}})
				}
				l.logged("OpenRound AbandonRound")
				if got := l.Replica.State().Jobs[testJob].Ended(); got != c.fails {
					t.Errorf("the job has ended: %v, want %v", got, c.fails)
				}
			})
		})
	}
}
