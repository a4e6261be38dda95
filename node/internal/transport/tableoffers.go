package transport

import (
	"context"
	"errors"
	"io"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Limits on the table offers that a coordinator can make a node hold in memory.
const maxOffers, maxOfferBytes = 1024, 32 << 20

// ListTableOffers asks which tables the node's jobs need. It tries each coordinator only once,
// because a user is waiting for the result.
func (c *Client) ListTableOffers(
	ctx context.Context, req *choirv1.TableOffersRequest,
) (all []*choirv1.TableOffer, err error) {
	err = c.tryEach(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, CallTimeout, forever, func(ctx context.Context, _ *watchdog) error {
			stream, err := choirv1.NewTableOffersClient(l.conn).List(ctx, req)
			if err != nil {
				return err
			}
			all = nil
			for size := 0; size <= maxOfferBytes && len(all) <= maxOffers; {
				offer, err := stream.Recv()
				if errors.Is(err, io.EOF) {
					return nil
				} else if err != nil {
					return err
				}
				all, size = append(all, offer), size+proto.Size(offer)
			}
			return errors.New("the coordinator sent too many schemas")
		})
	})
	return all, err
}
