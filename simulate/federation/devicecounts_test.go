package federation

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/recount"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"

	"google.golang.org/protobuf/proto"
)

// The counts of each run equal those of the contributors' pooled rows, although devices restart and
// resend, the leader dies, and a coordinator loses its blobs.
func TestDevicesCountEachPairOnce(t *testing.T) {
	tier.Costly.Require(t)
	schema, err := schemas.ParseSchema([]byte(`{"name": "purchases", "unit": "purchase",
		"label": "item", "columns": [
		{"name": "customer", "kind": "id", "max": 99, "owner": true, "required": true},
		{"name": "at", "kind": "time", "required": true},
		{"name": "history", "kind": "sequence", "length": 2, "max": 12, "of": "item", "by": "customer"},
		{"name": "item", "kind": "id", "min": 1, "max": 12, "required": true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	withDevices(t, 3, schema, func(f *deviceFleet) {
		var x, y []float32 // the pooled examples
		install := func(n int) {
			for range n {
				var rows []schemas.Row
				history := []float32{0, 0}
				for i, k := range f.rng.Perm(12)[:10] {
					item := float32(1 + k)
					rows = append(rows, schemas.Row{float64(1000 + i), float64(item)})
					if i < 8 {
						x, y, history = append(x, history...), append(y, item), []float32{history[1], item}
					}
				}
				p := f.install(datasets.Parts{Train: rows[:8], Validation: rows[8:]})
				// The app is stopped as it first sends its counts, and resends them on its next visit.
				var once sync.Once
				p.deps.Observe.Sending = func(_ string, round uint64, _ uint32, _ []byte) {
					if round == 1 {
						once.Do(p.cancel)
					}
				}
			}
		}
		wantPooled := func(run int) {
			before := len(f.job("job").Rounds)
			f.visit(f.phones, 3, 20*time.Minute, func() bool {
				job := f.job("job")
				return job.State == "resting" && job.Release > 0 && len(job.Rounds) > before
			})
			f.disconnectAll()
			var last *audit.RoundClosed
			for _, r := range logged[*audit.RoundClosed](f) {
				if r.Model != [32]byte{} {
					last = r
				}
			}
			file, err := f.Blob(f.t.Context(), last.Model[:])
			f.must(err)
			m, err := model.DecodeAny(file)
			f.must(err)
			tally, want := family.Of(m.Network.Family()).Tally(1, 0), slices.Clone(m.Params)
			counts, err := tally.Contribute(nil, x, y, nil)
			f.must(err)
			var sum []int64
			for _, n := range counts {
				sum = append(sum, int64(n))
			}
			tally.Advance(want, sum)
			if last.Attempt != 1 || !slices.Equal(m.Params, want) {
				f.t.Errorf("run %d differs from the pooled counts: %+v", run, last)
			}
		}
		install(5)
		f.submitFile("job", plainUpdates+"recommend: counts\nevery: 10m\nminimum_cohort: 5\n"+
			"minimum_validation_rows: 5")
		f.visit(f.phones, 3, 10*time.Minute, func() bool {
			rounds := f.job("job").Rounds
			return len(rounds) > 1 && rounds[1].Accepted >= 2
		})
		leader := f.Leader(f.t.Context())
		f.Kill(leader)
		blobs, _ := filepath.Glob(filepath.Join(f.cfg.Dir, leader, "blobs", "*"))
		if len(blobs) == 0 {
			f.t.Fatal("found no blobs")
		}
		for _, path := range blobs {
			f.must(os.RemoveAll(path))
		}
		f.must(f.Restart(leader))
		wantPooled(1)
		install(1)
		wantPooled(2)
		f.recount()
	}, func(cfg *FederationConfig) { cfg.WriteCSV = writeTimesAndItems })
}

func writeTimesAndItems(w io.Writer, rows []schemas.Row) error {
	text := "customer,at,item\n"
	for _, row := range rows {
		text += fmt.Sprintf("1,%v,%v\n", row[0], row[1])
	}
	_, err := io.WriteString(w, text)
	return err
}

// A reader who guesses every update and sum exactly finds none of their digests in the log.
func TestLogConfirmsNoGuessAboutDevices(t *testing.T) {
	tier.Long.Require(t)
	for _, updates := range []string{"plain", "masked"} {
		t.Run(updates, func(t *testing.T) {
			withDevices(t, 1, visits(t), func(f *deviceFleet) {
				var mu sync.Mutex
				var held []recount.Held
				f.installVisitors(5)
				for _, p := range f.phones {
					p.deps.Observe.Receipt = func(r audit.Receipt, payload []byte) {
						mu.Lock()
						defer mu.Unlock()
						held = append(held, recount.Held{Receipt: r, Payload: payload})
						f.kept.Receipt(r, payload)
					}
					f.connect(p)
				}
				f.submitFile("job", "privacy: {updates: "+updates+"}\nstudent: {name: none}\nrounds: 2\n"+
					"architecture: {name: logistic}\ngoal: 5\nminimum_validation_rows: 5")
				f.until("the job's end", 10*time.Minute, f.finished("job"))
				f.disconnectAll()
				f.recount() // the salts do confirm every sum
				f.wantNothingConfirms(held)
			})
		})
	}
}

func (f *deviceFleet) wantNothingConfirms(held []recount.Held) {
	log, err := f.Bundle(f.t.Context())
	f.must(err)
	status, err := proto.Marshal(f.job("job"))
	f.must(err)
	public := slices.Concat(log, status)
	shows := func(secret [32]byte) bool {
		return bytes.Contains(public, secret[:]) ||
			bytes.Contains(public, hex.AppendEncode(nil, secret[:])) ||
			bytes.Contains(public, base64.StdEncoding.AppendEncode(nil, secret[:]))
	}
	salts, sums := map[[32]byte]bool{{}: true}, map[any]*fedavg.Sum{}
	for _, h := range held {
		head, _, err := updatecodec.ReadHeader(h.Payload)
		f.must(err)
		guess := bytes.Replace(h.Payload, head.Salt[:], make([]byte, 32), 1)
		if salts[head.Salt] || shows(head.Salt) || shows(seal.UpdateDigest(guess)) {
			f.t.Errorf("round %d: a salt is missing, repeated or public", head.Round)
		}
		if !shows(h.Receipt.Update) {
			f.t.Fatal("the search misses a logged digest")
		}
		salts[head.Salt] = true
		p, err := fedavg.DecodePayload(guess)
		if err != nil {
			continue // masked; the recount has shown that the sum's digest includes the salts
		}
		shape := fedavg.Shape{Scalars: len(p.Scalars), Evaluations: len(p.Evaluations)}
		for _, v := range p.Vectors {
			shape.Vectors = append(shape.Vectors, len(v))
		}
		for _, key := range []any{p.Round, h.Receipt.Batch} {
			if sums[key] == nil {
				sums[key] = fedavg.NewSum(shape)
			}
			f.must(sums[key].Add(&p.Update))
		}
	}
	for key, sum := range sums {
		if shows(sum.Digest()) {
			f.t.Errorf("the log confirms the sum of round or batch %x", key)
		}
	}
}
