package rpc

import (
	"bytes"
	"io"
	"testing"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

type pushed []*choirv1.PushRequest

func (p *pushed) Recv() (m *choirv1.PushRequest, err error) {
	if len(*p) == 0 {
		return nil, io.EOF
	}
	m, *p = (*p)[0], (*p)[1:]
	return m, nil
}

// Data sets that fit in the first message are sent there, so that coordinators on any protocol
// version accept them.
func TestLargeSetsFollowTheirJob(t *testing.T) {
	for size, split := range map[int]bool{3 << 19: false, 3 << 20: true} {
		job := &choirv1.SubmitJobRequest{Spec: &choirv1.JobSpec{Name: "j"},
			Validation: bytes.Repeat([]byte("abc"), size/3), Public: bytes.Repeat([]byte("def"), size/3)}
		all := jobMessages(job)
		if len(all) > 1 != split || proto.Size(all[0]) > 4<<20 {
			t.Fatalf("sets of %d bytes: %d messages", size, len(all))
		}
		model := &choirv1.PushRequest{Body: &choirv1.PushRequest_Model{Model: &choirv1.BlobChunk{}}}
		got, rest := all[0].GetJob(), pushed(append(all[1:], model))
		if m, err := NextOfModel(&rest, got); err != nil || m != model || !proto.Equal(got, job) {
			t.Errorf("sets of %d bytes arrive with %d and %d: %v", size, len(got.Validation),
				len(got.Public), err)
		}
	}
}
