package coordinator

import (
	"cmp"
	"context"
	"slices"

	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// queriesService accepts aggregate queries over the nodes' rows and returns their results.
type queriesService struct {
	choirv1.UnimplementedQueriesServer
	*Coordinator
}

// Ask submits a query.
func (c queriesService) Ask(
	ctx context.Context, req *choirv1.AskRequest,
) (*choirv1.AskReply, error) {
	switch {
	case !jobspec.IsQuery(req.Spec):
		return nil, status.Error(codes.InvalidArgument,
			"submit query: the specification contains no query")
	// The query already exists, so the client is retrying after a lost reply. Report success.
	case c.isSubmitted(req.Spec):
		return &choirv1.AskReply{}, nil
	}
	_, err := c.submit(ctx, &choirv1.SubmitJobRequest{Spec: req.Spec}, func() error { return nil })
	if err != nil {
		return nil, err
	}
	return &choirv1.AskReply{}, nil
}

// isSubmitted reports whether the state already contains exactly this query, possibly with its
// schema stored in a blob.
func (c queriesService) isSubmitted(spec *choirv1.JobSpec) bool {
	s, outline := c.replica.State(), proto.CloneOf(spec)
	return isSubmitted(s, spec) ||
		s.Jobs[spec.Name].IsQuery() && jobspec.Outline(outline) == nil && isSubmitted(s, outline)
}

// resultChunkBytes is the size of the chunks in which a query result is streamed.
const resultChunkBytes = 256 << 10

// GetAnswer streams a query's specification and result. It withholds the result if an officer has
// halted the query, or if the privacy policy now forbids the query. A result can exist in these
// cases, because a round that is already open still finishes.
func (c queriesService) GetAnswer(
	req *choirv1.GetAnswerRequest, stream choirv1.Queries_GetAnswerServer,
) error {
	s := c.replica.State()
	j := s.Jobs[req.Name]
	switch {
	case !j.IsQuery():
		return status.Errorf(codes.NotFound, "query %q does not exist, or its result is no longer stored",
			req.Name)
	case j.Halted != "" || s.ForbidsQuery(j) != "" || j.Statistics.IsZero():
		return status.Errorf(codes.FailedPrecondition, "query %s has no result: %s", j.Name,
			cmp.Or(j.Halted, s.ForbidsQuery(j), j.Why().String(), "its state is "+j.Shown()))
	}
	answer, err := c.blobs.Get(stream.Context(), j.Statistics)
	spec := j.MustSpec()
	if err == nil && jobspec.IsOutline(spec) {
		var schema []byte
		schema, err = c.blobs.Get(stream.Context(), schemaBlob(spec))
		jobspec.Fill(spec, schema)
	}
	if err != nil {
		return status.Errorf(codes.Unavailable, "read the result of query %s: %v", j.Name, err)
	}
	for piece := range slices.Chunk(answer, resultChunkBytes) {
		if err := stream.Send(&choirv1.GetAnswerReply{Answer: piece, Spec: spec}); err != nil {
			return err
		}
		spec = nil
	}
	return nil
}
