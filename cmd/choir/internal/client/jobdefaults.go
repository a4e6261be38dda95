package client

import (
	"context"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// CountNodes returns the number of enrolled nodes.
func (f *Federation) CountNodes(ctx context.Context) (uint32, error) {
	reply, err := f.Operators().GetStatus(ctx, &choirv1.StatusRequest{})
	return reply.GetNodes(), err
}

// ReleaseWithSettings fetches a release, including the settings with which its model was trained.
// It returns nil if there is no such release.
func (f *Federation) ReleaseWithSettings(
	ctx context.Context, ref *choirv1.ReleaseRef,
) (*choirv1.Release, error) {
	rel, err := f.Operators().GetRelease(ctx,
		&choirv1.ReleaseRequest{Model: ref.Model, Version: ref.Version, Algorithm: true})
	if status.Code(err) == codes.NotFound {
		return nil, nil
	}
	return rel, err
}
