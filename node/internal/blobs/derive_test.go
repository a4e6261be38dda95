package blobs

import (
	"errors"
	"testing"
	"testing/synctest"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/compress"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

// codedJob returns a fetcher, a coordinator whose job uses the codec, and the job's task for round
// 1.
func codedJob(t *testing.T) (*Fetcher, *blobShelf, *choirv1.Task, *model.Model) {
	f, s := withShelf(t, t.TempDir())
	f.CheckSize = func(int64) error { return nil }
	task := &choirv1.Task{Job: fedtest.ToyJob(t), Key: &choirv1.RoundKey{Job: "job", Round: 1}}
	fedtest.WithSettings(func(s *fedavg.Settings) {
		s.Architecture.Hidden, s.Compression.Codec = []int{100, 100}, fedavg.CodecAdaptive
	})(task)
	job, err := jobspec.Parse(task.Job, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.job = &job
	statistics := nodetest.Model(t, "m", 1).Statistics
	first := job.InitialModel(task.Job, statistics, nil)
	task.Statistics, task.Model = s.put(statistics.Encode()), s.putModel(t, first)
	return f, s, task, first
}

func (s *blobShelf) putModel(t *testing.T, m *model.Model) []byte {
	body, _ := nodetest.Encode(t, m)
	return s.put(body)
}

func TestANodeMakesTheFirstModelItself(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, s, task, first := codedJob(t)
		id := [32]byte(task.Model)
		delete(s.blobs, id) // only the statistics can be fetched
		if _, err := f.fetchCached(t.Context(), task, task.Model, s.job); err != nil {
			t.Fatal(err)
		}
		if [32]byte(f.Cache.base("job").id) != id {
			t.Error("differences cannot follow the model")
		}
		first.Params[0]++ // as if computed by a coordinator of another version
		task.Model = s.putModel(t, first)
		body, err := f.fetchCached(t.Context(), task, task.Model, s.job)
		if err != nil || string(body) != string(s.blobs[[32]byte(task.Model)]) {
			t.Errorf("a first model that does not follow from the seed: %v", err)
		}
	})
}

func TestANodeMakesInt8CandidatesItself(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		other, short bool
		requests     string
	}{"the same": {}, "another": {other: true, requests: "whole"},
		"short of memory": {short: true, requests: "whole"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, s, task, m := codedJob(t)
				task.Model, task.Candidates = nil, [][]byte{s.putModel(t, m)}
				if c.other {
					m.Params[0]++
				}
				if c.short {
					f.CheckSize = func(int64) error { return errors.New("too large") }
				}
				small, err := compress.Int8(m)
				if err != nil {
					t.Fatal(err)
				}
				task.Candidates = append(task.Candidates, s.putModel(t, small))
				s.want(t, f, task, task.Candidates[0], "whole")
				s.want(t, f, task, task.Candidates[1], c.requests)
			})
		})
	}
}
