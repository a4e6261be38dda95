package federation

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/internal/fixture"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// operatorAt returns a client for one coordinator.
func operatorAt(t *testing.T, f *Federation, name string) choirv1.OperatorsClient {
	t.Helper()
	i := slices.Index(f.Coordinators(), name)
	config := seal.ClientTLS(f.operator, f.root, time.Now, "h2", nil)
	conn, err := grpc.NewClient("passthrough:///"+f.voters[i].Address,
		grpc.WithTransportCredentials(credentials.NewTLS(config)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return choirv1.NewOperatorsClient(conn)
}

// A leader that is partitioned from the other coordinators still acts as leader for a while. It
// must not serve stale reads. The nodes can still reach it, but must switch to the new leader, so
// that a job finishes during the partition.
func TestIsolatedLeaderAnswersNobody(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	schema, parts := fixture.Parts(t, 3, 0)
	network := NewNetwork()
	f := start(t, FederationConfig{Coordinators: 3, Schema: schema, Parts: parts, Network: network})
	ctx := fixture.Context(t)
	old := f.Leader(ctx)
	for old == "" && ctx.Err() == nil { // an election is in progress
		backOff(ctx)
		old = f.Leader(ctx)
	}
	others := slices.DeleteFunc(f.Coordinators(), func(name string) bool { return name == old })
	cut, majority := operatorAt(t, f, old), operatorAt(t, f, others[0])
	if _, err := cut.ListTokens(ctx, &choirv1.ListTokensRequest{}); err != nil {
		t.Fatal(err)
	}
	network.Isolate(old, others...)

	stop, stopped := make(chan struct{}), make(chan int, 1)
	var acknowledged atomic.Int64 // number of tokens whose creation was acknowledged
	acknowledged.Store(int64(len(parts)))
	go func() { // keeps reading from the old leader
		answers := 0
		defer func() { stopped <- answers }()
		for {
			select {
			case <-stop:
				return
			default:
			}
			want := int(acknowledged.Load())
			if reply, err := cut.ListTokens(ctx, &choirv1.ListTokensRequest{}); err == nil {
				answers++
				if len(reply.Tokens) < want {
					t.Errorf("the leader of old tells of %d tokens when %d were acknowledged", len(reply.Tokens),
						want)
				}
			}
		}
	}()
	for range 5 {
		if _, err := majority.CreateToken(ctx,
			&choirv1.CreateTokenRequest{LifetimeMs: 60_000}); err != nil {
			t.Fatal(err)
		}
		acknowledged.Add(1)
	}
	spec := PurchaseJob(schema, len(parts), 1, 0)
	spec.StudentRows, spec.StudentEpochs, spec.GateStudentPpm = 64, 1, 1_000_000
	if _, err := majority.SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: spec}); err != nil {
		t.Fatal(err)
	}
	finished := watched(ctx, t, majority, spec.Name)
	if finished.State != "finished" {
		t.Errorf("job %s: %s", finished.State, finished.Reason)
	}
	close(stop)
	t.Logf("the old leader answered %d times", <-stopped)

	network.Rejoin(old, others...)
	for { // wait until it rejoins and has the job
		s, err := cut.GetJob(ctx, &choirv1.GetJobRequest{Name: spec.Name})
		if err == nil {
			if s.State != "finished" {
				t.Errorf("after it came back it says that the job is %s", s.State)
			}
			return
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

// watched polls a job at one coordinator until the job ends.
func watched(
	ctx context.Context, t *testing.T, at choirv1.OperatorsClient, name string,
) (last *choirv1.JobStatus) {
	t.Helper()
	stream, err := at.WatchJob(ctx, &choirv1.GetJobRequest{Name: name})
	for err == nil {
		var s *choirv1.JobStatus
		if s, err = stream.Recv(); err == nil {
			last = s
		}
	}
	if last == nil {
		t.Fatal(err)
	}
	return last
}
