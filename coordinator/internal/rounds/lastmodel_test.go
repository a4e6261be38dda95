package rounds

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
)

func TestKeptModelIsUsedOnceAndOnlyForItsID(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		p, err := l.ParsedJob(l.Replica.State().Jobs[testJob])
		l.must(err)
		kept := &model.Model{}
		take := func() *model.Model {
			m, err := l.takeModel(t.Context(), p, r.Model)
			l.must(err)
			return m
		}
		l.lastModels.Store(testJob, storedModel{r.Model, kept})
		if take() != kept {
			t.Error("the kept model is not used")
		}
		if !slices.Equal(take().Params, l.params(r.Model)) {
			t.Error("a repeated attempt does not load the file")
		}
		l.lastModels.Store(testJob, storedModel{state.Digest{1}, kept})
		if !slices.Equal(take().Params, l.params(r.Model)) {
			t.Error("a round that starts from another model does not load the file")
		}
	})
}

func TestOnlyGrowingModelsAreKept(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		schema := l.toySchema()
		for name, want := range map[string]bool{"trees": true, "logistic": false} {
			spec := l.trainingJob(1, fedavg.Settings{})
			settings := fedavg.Settings{Architecture: model.Architecture{Name: name}}
			algorithm, err := jobspec.Encode(&settings)
			l.must(err)
			spec.Examples, spec.Schema, spec.Algorithm = nil, schema.Encode(), algorithm
			p, err := ParseJob(spec, &l.Config)
			l.must(err)
			sums := schemas.Collect(p.Schema, []schemas.Row{{.25, 0}, {.5, 1}})
			statistics, err := schemas.NewStatistics(p.Schema, sums)
			l.must(err)
			stored := p.firstModel(statistics, nil)
			id, err := l.storeAndKeep(t.Context(), p, stored)
			l.must(err)
			taken, err := l.takeModel(t.Context(), p, id)
			l.must(err)
			if got := taken == stored; got != want {
				t.Errorf("%s: kept is %t, want %t", name, got, want)
			}
		}
	})
}

// The step overwrites the parameters of the model that it takes. The earlier model must stay intact
// for downloads, and because it may be released.
func TestTakenModelSharesNoMemoryWithTheStore(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, _ *state.Round) {
		p, err := l.ParsedJob(l.job())
		l.must(err)
		parts, err := safetensors.Parts(nil,
			[]safetensors.Tensor{{Name: "w", DType: "F32", Shape: []int{2}, Body: make([]byte, 8)}})
		l.must(err)
		path := filepath.Join(t.TempDir(), "start.safetensors")
		l.must(os.WriteFile(path, slices.Concat(parts...), 0o600))
		stored, err := model.Architecture{Model: path}.ReadExternal(model.Head{}, []int{1}, 2, nil)
		l.must(err)
		id, err := l.storeAndKeep(t.Context(), p, stored)
		l.must(err)
		for _, source := range []string{"kept file", "blob store"} {
			taken, err := l.takeModel(t.Context(), p, id)
			l.must(err)
			taken.Params[0] = 7
			if got := l.params(id); got[0] != 0 {
				t.Fatalf("changing the model from the %s changed the stored one to %v", source, got)
			}
		}

		// A file that nothing else reads becomes the next model's.
		file, err := stored.Encode()
		l.must(err)
		next, err := model.DecodeAny(file)
		l.must(err)
		next.Params[1] = 3
		want, err := next.Encode()
		l.must(err)
		if got, err := encode(next, file); err != nil || &got[0] != &file[0] || !slices.Equal(got, want) {
			t.Errorf("the model was not encoded in place: %v", err)
		}
	})
}
