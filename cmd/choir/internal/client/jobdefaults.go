package client

import (
	"context"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// NodesBelowProtocol returns the federation's status. The reply also lists the nodes that use a
// protocol version older than the given one.
func (f *Federation) NodesBelowProtocol(
	ctx context.Context, version uint32,
) (*choirv1.StatusReply, error) {
	return f.Operators().GetStatus(ctx, &choirv1.StatusRequest{OlderNodes: true, OlderThan: version})
}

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
