package coordinator

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/presence"
	"choir.example/internal/rpc/jobwatch"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A client that requests pages can read a long list with any page size. It gets each entry once,
// even if the list changes between pages.
func TestListsHavePages(t *testing.T) {
	t.Parallel()
	c := &Coordinator{replica: cluster.NewReplica(),
		presence: presence.New(presence.Config{Now: time.Now, Peers: cluster.NewPeers("c1", nil, nil)})}
	s := state.New()
	for i := range 1000 {
		s.Tokens[fmt.Sprintf("t%04d", i)] = state.Token{Expires: int64(7 - i%7)}
		s.Releases[fmt.Sprintf("m%d", i%3)] = append(s.Releases[fmt.Sprintf("m%d", i%3)],
			state.Release{Model: fmt.Sprintf("m%d", i%3), Version: uint64(i/3) + 1})
	}
	c.replica.SetState(s)
	all, err := operatorsService{Coordinator: c}.ListTokens(t.Context(), &choirv1.ListTokensRequest{})
	if err != nil || len(all.Tokens) != 1000 || all.NextPageToken != "" {
		t.Fatalf("%d tokens without pages, %v", len(all.GetTokens()), err)
	}
	var got []*choirv1.TokenStatus
	for req := (&choirv1.ListTokensRequest{PageSize: 300}); ; {
		reply, err := operatorsService{Coordinator: c}.ListTokens(t.Context(), req)
		if err != nil || len(reply.Tokens) > 300 {
			t.Fatalf("%d tokens, %v", len(reply.GetTokens()), err)
		}
		got = append(got, reply.Tokens...)
		if reply.NextPageToken == "" {
			break
		}
		req.PageToken = reply.NextPageToken
		later := *s
		later.Tokens = map[string]state.Token{}
		for id, token := range s.Tokens {
			later.Tokens[id] = token
		}
		later.Tokens[fmt.Sprint("early", len(got))] = state.Token{Expires: 0}
		s = &later
		c.replica.SetState(s)
	}
	if !slices.EqualFunc(got, all.Tokens,
		func(a, b *choirv1.TokenStatus) bool { return proto.Equal(a, b) }) {
		t.Errorf("the pages have %d tokens, and are not the list of %d", len(got), len(all.Tokens))
	}
	var versions []string
	for req := (&choirv1.ListReleasesRequest{PageSize: 7}); ; {
		reply, err := operatorsService{Coordinator: c}.ListReleases(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range reply.Releases {
			versions = append(versions, fmt.Sprintf("%s %04d", r.Model, 9999-r.Version))
		}
		if req.PageToken = reply.NextPageToken; req.PageToken == "" {
			break
		}
	}
	if len(versions) != 1000 || !slices.IsSorted(versions) || len(slices.Compact(versions)) != 1000 {
		t.Errorf("%d releases, or not the newest of each model first", len(versions))
	}
}

// A client that watches a job receives an attempt only when the attempt starts or changes.
func TestWatchersGetWhatIsNew(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		n := f.enrol("a")[0]
		spec := testJob(t, 12)
		f.submit(spec)
		watch, err := f.operators().WatchJob(f.ctx(),
			&choirv1.GetJobRequest{Name: "job", Last: 2, Changes: true})
		if err != nil {
			t.Fatal(err)
		}
		whole, err := jobwatch.Open(f.ctx(), f.operators(), "job")
		if err != nil {
			t.Fatal(err)
		}
		worked := make(chan struct{})
		go func() {
			defer close(worked)
			n.work("c1", func() bool { return f.member("c1").replica.State().Jobs["job"].Ended() })
		}()
		sent, over := 0, map[string]bool{}
		for {
			j, err := watch.Recv()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range j.Rounds {
				sent++
				if key := fmt.Sprint(r.Round, r.Attempt); over[key] {
					t.Errorf("round %d was sent after it had closed", r.Round)
				} else {
					over[key] = r.State == state.PhaseClosed
				}
			}
		}
		<-worked
		var last *choirv1.JobStatus
		for {
			j, err := whole.Recv()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			last = j
		}
		want := f.jobStatus("job")
		if len(want.Rounds) < 13 || len(over) != len(want.Rounds) || sent > 2*len(want.Rounds) {
			t.Errorf("%d attempts of %d, sent %d times", len(over), len(want.Rounds), sent)
		}
		same := func(a, b *choirv1.RoundStatus) bool { // ignores whether a model has since been deleted
			return a.Round == b.Round && a.Attempt == b.Attempt && a.State == b.State &&
				proto.Equal(a.Evaluation, b.Evaluation)
		}
		if last.Earlier != 0 || !slices.EqualFunc(last.Rounds, want.Rounds, same) {
			t.Errorf("whoever put the changes together has %d attempts of %d, or others", len(last.Rounds),
				len(want.Rounds))
		}
		part, err := f.operators().GetJob(f.ctx(),
			&choirv1.GetJobRequest{Name: "job", Last: 3, Before: 5})
		if err != nil || part.Earlier != 2 || !slices.EqualFunc(part.Rounds, want.Rounds[2:5], same) {
			t.Errorf("attempts 2 to 4: %v, %v", part, err)
		}
		if ten, err := jobwatch.Get(f.ctx(), f.operators(), "job", 10); err != nil ||
			int(ten.Earlier) != len(want.Rounds)-10 || len(ten.Rounds) != 10 {
			t.Errorf("the latest 10: %d after %d, %v", len(ten.GetRounds()), ten.GetEarlier(), err)
		}
	})
}

func TestWatchersGetAHeldBackChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		n := f.enrol("a")[0]
		f.submit(testJob(t, 1))
		n.poll("c1")
		watch, err := jobwatch.Open(f.ctx(), f.operators(), "job")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := watch.Recv(); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		pause := &choirv1.ControlJobRequest{Name: "job", Action: state.ActionPause}
		if _, err := f.operators().ControlJob(f.ctx(), pause); err != nil {
			t.Fatal(err)
		}
		if _, err := watch.Recv(); err != nil || time.Since(start) != 100*time.Millisecond {
			t.Errorf("the change arrived after %v: %v", time.Since(start), err)
		}
	})
}
