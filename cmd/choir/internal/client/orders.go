package client

import (
	"context"

	"choir.example/cmd/choir/internal/clock"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// SubmitOrder assigns the next sequence number to a recall or erasure order, signs the order with
// the user's credential, and submits it. `secret` holds data that only the order's target nodes may
// read, or is nil.
func (f *Federation) SubmitOrder(ctx context.Context, o *audit.Order, secret []byte) error {
	list, err := f.Orders().List(ctx, &choirv1.ListOrdersRequest{Action: o.Action, Model: o.Model})
	if err != nil {
		return Explain(err)
	}
	o.Cluster, o.Number = f.RootCertificate.Subject.CommonName, list.Next
	o.By, o.TimeMS = f.Name, clock.Now().UnixMilli()
	o.Sign(f.Credential)
	_, err = f.Orders().Give(ctx, &choirv1.GiveOrderRequest{Record: audit.Encode(o), Secret: secret})
	return Explain(err)
}
