package fedtest

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// StatisticsTask returns a task for a statistics round with the toy schema.
func (p *Federation) StatisticsTask(cred *seal.Credential, coordinator string) *choirv1.Task {
	return &choirv1.Task{
		Key:  &choirv1.RoundKey{Job: "job", Round: 3, Attempt: 1},
		Kind: choirv1.RoundKind_ROUND_KIND_STATISTICS, Cluster: "test",
		Plan: make([]byte, 32), Job: ToyJob(p.T),
		Keys: []*choirv1.EpochKey{EpochKey(p.T, cred, "test", coordinator, nil)}, RemainingMs: 60_000,
	}
}

// ToyJob returns a one-round job for the toy schema.
func ToyJob(t testing.TB) *choirv1.JobSpec {
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{4}},
		Local:        fedavg.LocalSettings{Epochs: 2, Batch: 4, LearningRate: .1},
		Compression:  fedavg.Compression{Range: 4},
		Privacy:      fedavg.Privacy{Clip: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	return &choirv1.JobSpec{
		Name: "job", Model: "toy", Schema: nodetest.Schema(t).Encode(), Algorithm: algorithm,
		WeightCap: 100, Rounds: 1,
	}
}

// WithSettings returns a function that applies change to the training settings of a task's job.
func WithSettings(change func(*fedavg.Settings)) func(*choirv1.Task) {
	return func(t *choirv1.Task) {
		s, err := jobspec.Settings(t.Job)
		if err != nil {
			panic(err)
		}
		change(s)
		if t.Job.Algorithm, err = jobspec.Encode(s); err != nil {
			panic(err)
		}
	}
}

// EpochKey returns a signed epoch key. If change is not nil, it is applied after signing, so that
// tests can tamper with the key.
func EpochKey(
	t testing.TB, cred *seal.Credential, cluster, name string, change func(*choirv1.EpochKey),
) *choirv1.EpochKey {
	t.Helper()
	key, err := seal.NewEpochKey(1)
	if err != nil {
		t.Fatal(err)
	}
	k := &choirv1.EpochKey{Coordinator: name, Epoch: 1, Recipient: key.Recipient(),
		Signature: key.Sign(cluster, name, cred.Key), Chain: cred.Chain}
	if change != nil {
		change(k)
	}
	return k
}
