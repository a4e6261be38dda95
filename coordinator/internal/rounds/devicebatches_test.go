package rounds

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/fedavg"
	"choir.example/internal/encoding/sparse"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// admitNewDevice enrols a device and admits it to the round.
func (l *testLeader) admitNewDevice(r *state.Round) string {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	l.must(err)
	name, secret, now := device.Name(public), sha256.Sum256(public), time.Now().UnixMilli()
	l.nodes[name] = key
	l.commit(&choirv1.Command{Body: &choirv1.Command_CreateToken{CreateToken: &choirv1.CreateToken{
		Id: name, SecretHash: secret[:], Role: device.Role, ExpiresMs: now + 1}}})
	l.commit(&choirv1.Command{Body: &choirv1.Command_Enrol{Enrol: &choirv1.Enrol{
		TokenId: name, SecretHash: secret[:], Name: name, PublicKey: public, TimeMs: now}}})
	l.commit(&choirv1.Command{Body: &choirv1.Command_AdmitDevices{AdmitDevices: &choirv1.AdmitDevices{
		Key: r.Key(testJob), Term: r.Term, Devices: []string{name}, TimeMs: now}}})
	return name
}

// Devices arrive singly with sparse updates of a large model. CHOIR_TEST_SIZE sets their number.
func TestBatchesOfDevicesHaveNoSum(t *testing.T) {
	devices := tier.Size(20)
	withLeader(t, "", func(t *testing.T, l *testLeader) {
		spec := l.trainingJob(1, fedavg.Settings{})
		var err error
		spec.Goal, spec.DurationMs = uint32(devices), 3600_000
		spec.Algorithm, err = jobspec.Encode(&fedavg.Settings{Population: device.Population,
			Privacy: fedavg.Privacy{Updates: "plain"}, Compression: fedavg.Compression{Sparse: true},
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{1000, 1000}}})
		l.must(err)
		l.submit(spec)
		l.pass(time.Second)
		r := l.invited("")
		shape, err := l.Shape(l.job(), r)
		l.must(err)
		u := fedavg.Update{Weight: 2, Vectors: [][]int32{{5, 7}}, Evaluations: []model.Evaluation{{}}}
		u.Support = &sparse.Support{Len: shape.Vectors[0], Indexes: []int32{3, 900_000}}

		unsalted := l.admitNewDevice(r)
		_, err = l.upload(r, unsalted, l.payload(r, unsalted, &u))
		if err == nil || !strings.Contains(err.Error(), "must have a salt") {
			t.Errorf("an update without a salt: %v", err)
		}
		want := fedavg.NewSum(shape)
		for i := range devices {
			if i == devices/2 {
				l.replace()
			}
			if cached := l.PartialSums.Take(attempt.Of(r.Key(testJob))); len(cached) > 0 {
				t.Fatal("a batch has a sum")
			}
			p := fedavg.Payload{Header: l.header(r, l.admitNewDevice(r)), Update: u}
			rand.Read(p.Salt[:])
			want.AddSalt(p.Salt)
			l.must(want.Add(&u))
			for range 2 {
				_, err = l.upload(r, p.Node, p.Encode())
				l.must(err)
			}
			l.pass(batchIdleDelay)
			l.newCommands()
		}
		r = l.Latest(testJob, r)
		if r.Phase != state.PhaseClosed || len(r.Batches) != devices || r.Sum != want.Digest() {
			t.Errorf("the round is %s %s with %d batches, or has the wrong sum", r.Phase, r.Reason,
				len(r.Batches))
		}
	})
}
