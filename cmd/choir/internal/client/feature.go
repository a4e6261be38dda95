package client

import (
	"context"
	"fmt"

	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// Require returns an error unless all coordinators have a protocol feature. It is for requests that
// an older coordinator would accept, but misread. `what` names the request.
func (f *Federation) Require(ctx context.Context, feature protocol.Feature, what string) error {
	policy, err := f.Officers().GetPolicy(ctx, &choirv1.PolicyRequest{})
	if err != nil || feature.In(policy.Protocol) {
		return Explain(err)
	}
	return usererr.WithHint(
		fmt.Errorf("%s needs protocol version %d, but the coordinators use version %d", what,
			feature.Version(), protocol.Of(policy.Protocol)),
		"finish the upgrade of the coordinators, and try again; choir cluster status shows their "+
			"versions")
}
