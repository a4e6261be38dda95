package rounds

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"
)

func safetensorsFile(header, body string) []byte {
	return append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header+body...)
}

func digestOfWeights(file []byte) (state.Digest, error) {
	return weightsDigest(bytes.NewReader(file), int64(len(file)))
}

func TestWeightsDigest(t *testing.T) {
	const two = `{"a":{"data_offsets":[0,2]},"b":{"data_offsets":[2,4]}}`
	want, err := digestOfWeights(safetensorsFile(two, "wxyz"))
	if err != nil || want.String()[:16] != "5bae910720ac8670" {
		t.Fatalf("%v, %v: logs hold such digests, so they must never change", want, err)
	}
	renamed := `{"__metadata__":{"choir":"web"},` +
		`"d":{"data_offsets":[0,2]},"c":{"data_offsets":[2,4]}}`
	if got, _ := digestOfWeights(safetensorsFile(renamed, "yzwx")); got != want {
		t.Error("metadata, names or the order of tensors change the digest")
	}
	if got, _ := digestOfWeights(safetensorsFile(two, "wxzy")); got == want {
		t.Error("other weights have the same digest")
	}
	for _, file := range [][]byte{nil, []byte("not a model file"), safetensorsFile(two, "wxy"),
		safetensorsFile("[", ""), safetensorsFile(`{"a":{"data_offsets":[-1,0]}}`, "")} {
		if _, err := digestOfWeights(file); err == nil {
			t.Errorf("%q has weights", file)
		}
	}
}

// withOlderLeader runs a test with a leader under protocol V3 and the specification of a job with
// no rounds.
func withOlderLeader(t *testing.T, test func(*testLeader, *choirv1.JobSpec, *model.Model)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := &testLeader{t: t, dir: t.TempDir(), box: fixture.NewBox(t), store: raft.NewInmemStore(),
			nodes: map[string]ed25519.PrivateKey{}}
		l.start()
		defer func() { l.stop() }()
		l.foundUnder(protocol.V3)
		schema, err := schemas.ParseSchema([]byte(visits))
		l.must(err)
		spec := l.trainingJob(0, fedavg.Settings{})
		spec.Examples, spec.Publish, spec.Schema, spec.Protocol = nil, "", schema.Encode(), protocol.V3
		spec.StudentRows, spec.StudentEpochs, spec.StudentTemperature = 16, 1, 1
		p, err := ParseJob(spec, &l.Config)
		l.must(err)
		statistics, err := schemas.NewStatistics(schema,
			schemas.Collect(schema, []schemas.Row{{1, 0, 0}}))
		l.must(err)
		test(l, spec, p.firstModel(statistics, nil))
	})
}

// storeStart makes m the starting model of a job, and returns the digest of the job's model file.
func (l *testLeader) storeStart(spec *choirv1.JobSpec, name string, m *model.Model) state.Digest {
	l.t.Helper()
	spec.Name, spec.Model, spec.StartModel, spec.StartStatistics = name, name, nil, nil
	file, err := m.Encode()
	l.must(err)
	l.must(l.StartFromFile(l.t.Context(), spec, file))
	return state.Digest(spec.StartModel)
}

func submission(spec *choirv1.JobSpec) *choirv1.Command {
	return &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{
		Spec: spec, By: "ada", TimeMs: time.Now().UnixMilli()}}}
}

// push submits a job that starts from m, and returns the digest of the job's model file.
func (l *testLeader) push(spec *choirv1.JobSpec, name string, m *model.Model) state.Digest {
	l.t.Helper()
	file := l.storeStart(spec, name, m)
	cmd := submission(spec)
	cmd.Weights = l.Weights(l.t.Context(), spec.StartModel)
	l.commit(cmd)
	return file
}

// After an upgrade, the weight digests of existing model files are added to the log. A deleted file
// gets its digest from a copy of the model, whether the copy was pushed before or after the
// upgrade.
func TestWeightsOfOlderFiles(t *testing.T) {
	withOlderLeader(t, func(l *testLeader, spec *choirv1.JobSpec, m *model.Model) {
		files := map[string]state.Digest{}
		// Store all files before submitting any job, so that no weights are recorded yet.
		var specs []*choirv1.JobSpec
		for i, name := range []string{"shop", "web", "unique", "later"} {
			m.Params[0], spec.Alert = float32(max(i, 1)), float64(i)/10
			files[name] = l.storeStart(spec, name, m)
			specs = append(specs, proto.CloneOf(spec))
		}
		for _, spec := range specs {
			l.commit(submission(spec))
		}
		for _, name := range []string{"shop", "unique", "later"} {
			l.must(l.blobs.Remove(files[name]))
		}
		l.blobs.DropCache()
		l.lastStored.Store(nil)
		weights := func(name string) state.Digest { return l.Replica.State().WeightsOf(files[name]) }
		if !weights("web").IsZero() {
			l.t.Error("protocol 3 has weights")
		}
		l.adopt(protocol.Floor)
		l.newCommands()
		l.tasks.Spawn(l.BackfillWeights)
		l.pass(time.Hour)
		l.logged("RecordWeights")
		if weights("web").IsZero() || weights("shop") != weights("web") || !weights("later").IsZero() {
			l.t.Errorf("after the upgrade: %v", l.Replica.State().Weights)
		}
		m.Name, spec.Alert = "renamed", 0
		files["copy"] = l.push(spec, "copy", m)
		if weights("copy").IsZero() || weights("later") != weights("copy") ||
			weights("copy") == weights("web") || !weights("unique").IsZero() {
			l.t.Errorf("after a push: %v", l.Replica.State().Weights)
		}
	})
}

// The log records the weight digest of each model that a job produces. The state keeps the digest
// of the released model.
func TestWeightsOfRoundsAndReleases(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		r := l.trainForRelease()
		if s := l.Replica.State(); len(legacyFiles(s)) > 0 || len(s.Weights) > 0 {
			t.Errorf("the log lacks %v, and the state has %v", legacyFiles(s), s.Weights)
		}
		u := l.update(r, 2, 0)
		for i := range r.Candidates {
			u.Evaluations[i] = evaluation(true)
		}
		l.send(r, "a b", u)
		l.pass(time.Second)
		if n, s := len(l.released()), l.Replica.State(); len(s.Weights) != n || len(legacyFiles(s)) > 0 {
			t.Errorf("%d variants have the weights %v", n, s.Weights)
		}
	})
}
