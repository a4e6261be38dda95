package coordinator

import (
	"cmp"
	"context"
	"slices"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// queriesService takes questions about the nodes' rows, and tells their answers.
type queriesService struct {
	choirv1.UnimplementedQueriesServer
	*Coordinator
}

// Ask submits a query.
func (c queriesService) Ask(
	ctx context.Context, req *choirv1.AskRequest,
) (*choirv1.AskReply, error) {
	switch s := c.replica.State(); {
	case !jobspec.IsQuery(req.Spec):
		return nil, status.Error(codes.InvalidArgument, "ask: the job has no question")
	case !protocol.Queries.In(s.Speaks()):
		return nil, status.Errorf(codes.FailedPrecondition, "ask: queries need protocol %d, and the "+
			"coordinators have agreed on %d; upgrade all of them",
			protocol.Queries.Version(), s.Speaks())
	case c.isSubmitted(req.Spec): // the reply was lost
		return &choirv1.AskReply{}, nil
	}
	_, err := c.submit(ctx, &choirv1.SubmitJobRequest{Spec: req.Spec}, func() error { return nil })
	if err != nil {
		return nil, err
	}
	return &choirv1.AskReply{}, nil
}

// isSubmitted reports whether the log has this very query, perhaps with its schema in a blob.
func (c queriesService) isSubmitted(spec *choirv1.JobSpec) bool {
	s, outline := c.replica.State(), proto.CloneOf(spec)
	return isSubmitted(s, spec) ||
		s.Jobs[spec.Name].IsQuery() && jobspec.Outline(outline) == nil && isSubmitted(s, outline)
}

// resultChunkBytes is the size of an answer's pieces, in bytes.
const resultChunkBytes = 256 << 10

// GetAnswer sends a query and its answer. An open round always finishes, so an officer's halt or
// new policy holds the answer back here.
func (c queriesService) GetAnswer(
	req *choirv1.GetAnswerRequest, stream choirv1.Queries_GetAnswerServer,
) error {
	s := c.replica.State()
	j := s.Jobs[req.Name]
	switch {
	case !j.IsQuery():
		return status.Errorf(codes.NotFound, "there is no query %q, or its answer is no longer kept",
			req.Name)
	case j.Halted != "" || s.ForbidsQuery(j) != "" || j.Statistics.IsZero():
		return status.Errorf(codes.FailedPrecondition, "query %s has no answer: %s", j.Name,
			cmp.Or(j.Halted, s.ForbidsQuery(j), j.Why().String(), "it is "+j.Shown()))
	}
	answer, err := c.blobs.Get(stream.Context(), j.Statistics)
	spec := j.MustSpec()
	if err == nil && jobspec.IsOutline(spec) {
		var schema []byte
		schema, err = c.blobs.Get(stream.Context(), schemaBlob(spec))
		jobspec.Fill(spec, schema)
	}
	if err != nil {
		return status.Errorf(codes.Unavailable, "read the answer of query %s: %v", j.Name, err)
	}
	for piece := range slices.Chunk(answer, resultChunkBytes) {
		if err := stream.Send(&choirv1.GetAnswerReply{Answer: piece, Spec: spec}); err != nil {
			return err
		}
		spec = nil
	}
	return nil
}
