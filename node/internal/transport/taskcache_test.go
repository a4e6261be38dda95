package transport

import (
	"testing"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/rpc"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestTasksAreRestoredFromKnownParts(t *testing.T) {
	var k taskCache
	for i, c := range []struct {
		rounds, epoch uint64
		omitted       int
	}{{5, 1, 0}, {5, 1, 2}, {6, 1, 1}, {6, 2, 1}, {5, 1, 2}} {
		want := &choirv1.Task{Seed: uint64(i), Job: &choirv1.JobSpec{Name: "job", Rounds: c.rounds},
			Keys: []*choirv1.EpochKey{{Epoch: c.epoch}}}
		req, reply := &choirv1.PollRequest{}, &choirv1.PollReply{Task: proto.CloneOf(want)}
		k.addToPoll(req)
		reply.Omitted = rpc.OmitParts(reply.Task, req.Parts)
		err := k.complete(reply)
		if err != nil || len(reply.Omitted) != c.omitted || !proto.Equal(reply.Task, want) {
			t.Fatalf("task %d without %d parts became %v: %v", i, len(reply.Omitted), reply.Task, err)
		}
		reply.Task.Job.Name = "changed by its user"
	}
	if k.complete(&choirv1.PollReply{Task: &choirv1.Task{}, Omitted: [][]byte{{1}}}) == nil {
		t.Error("an unknown part is no error")
	}
}

func TestEnclosureServesOnlyItsDownload(t *testing.T) {
	id := blob.ID([]byte("model"))
	for name, c := range map[string]struct {
		inlineModel
		taken bool
	}{
		"the model":     {inlineModel{id[:], nil, []byte("model")}, true},
		"other bytes":   {inlineModel{id[:], nil, []byte("other")}, false},
		"another model": {inlineModel{[]byte{1}, nil, []byte("model")}, false},
		"differences":   {inlineModel{id[:], []byte{1}, []byte("model")}, false},
	} {
		client := &Client{}
		client.inlined.Store(&c.inlineModel)
		if got := client.takeInlined(&Download{ID: id[:]}); (got != nil) != c.taken {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
