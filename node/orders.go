package node

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"choir.example/internal/rpc"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/orders"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// openOrders reads the orders that the node has verified, and names the handler of each action.
func (n *Node) openOrders() error {
	n.orders = &orders.Follower{Node: n.id.name, Key: n.id.key, Log: n.deps.Log, Now: n.deps.Now,
		Roots: n.id.roots.lineage, Sync: n.client.syncOrders,
		Committed: n.witnessed,
		Obey:      map[string]orders.Handler{audit.OrderRecall: n.obeyRecall}}
	n.client.revoked = n.orders.Inquire
	return n.orders.Open(n.cfg.Dir, n.box)
}

// followOrders obeys orders, and follows the heads that prove them, until ctx ends or the returned
// function is called.
func (n *Node) followOrders(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { n.orders.Run(ctx) })
	wg.Go(func() { n.witness.Run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// syncOrders asks one coordinator after the other, once each, until take accepts the reply.
func (c *client) syncOrders(
	ctx context.Context, req *choirv1.SyncOrdersRequest, take func(*choirv1.SyncOrdersReply) error,
) error {
	if errors.Is(c.reachability.check(), errRevoked) {
		return c.inquireOrders(ctx, req, take)
	}
	return c.once(ctx, &route{}, func(ctx context.Context, l *link) error {
		return l.call(ctx, callTimeout, always, func(ctx context.Context, _ *watchdog) error {
			reply, err := choirv1.NewOrdersClient(l.conn).Sync(ctx, req)
			if err != nil {
				return err
			}
			return take(reply)
		})
	})
}

// inquireOrders is syncOrders for a revoked node, whose certificate fails each handshake.
func (c *client) inquireOrders(
	ctx context.Context, req *choirv1.SyncOrdersRequest, take func(*choirv1.SyncOrdersReply) error,
) (err error) {
	chain := c.certificate()
	req.Member = &choirv1.MembershipRequest{Chain: chain,
		Signature: seal.ProveMembership(c.id.key, chain[0])}
	ask := func(address string) error {
		conn, err := rpc.Dial(address, dialWithin(c.patience(inquiryDial), c.dial), c.tls(nil))
		if err != nil {
			return err
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(ctx, c.patience(inquiryTimeout))
		defer cancel()
		reply, err := choirv1.NewOrdersClient(conn).Sync(ctx, req)
		if err != nil {
			return err
		}
		return take(reply)
	}
	for _, address := range c.addressesInOrder() {
		if err = ask(address); err == nil {
			break
		}
	}
	return err
}

const officersFile = "officers"

// officers are the fingerprints of the officers' keys, from the token at first and then from the
// coordinators.
type officers struct {
	known bool // the node has received a list, even if empty
	keys  [][]byte
}

// loadOfficers reads the saved keys.
func loadOfficers(dir string, box *seal.Box) (officers, error) {
	file := sealedfile.In(dir, officersFile, box)
	plain, ok, err := readReplaceable(file)
	if err != nil || !ok {
		return officers{}, err
	}
	o := officers{known: true}
	for line := range strings.Lines(string(plain)) {
		key, err := hex.DecodeString(strings.TrimSpace(line))
		if err != nil {
			return officers{}, fmt.Errorf("officers %s: %w", file.Path, err)
		}
		o.keys = append(o.keys, key)
	}
	return o, nil
}

func (o officers) save(dir string, box *seal.Box) error {
	return sealedfile.In(dir, officersFile, box).Write([]byte(o.lines("\n")))
}

func (o officers) lines(end string) string {
	var b strings.Builder
	for _, key := range o.keys {
		b.WriteString(hex.EncodeToString(key) + end)
	}
	return b.String()
}

// maxOfficers is the maximum number of keys that the node accepts.
const maxOfficers = 64

// updateOfficers saves the officers' keys from a coordinator, and warns if they have changed.
func (n *Node) updateOfficers(keys [][]byte) {
	if n.officers.known && slices.EqualFunc(keys, n.officers.keys, bytes.Equal) ||
		len(keys) > maxOfficers {
		return
	}
	next := officers{known: true, keys: keys}
	if err := next.save(n.cfg.Dir, n.box); err != nil {
		n.deps.Log.Error("officers' keys not saved", "error", err)
		return
	}
	if n.officers.known {
		n.deps.Log.Warn("the officers' keys of this federation have changed; ask the operator whether this is intended",
			"were", strings.TrimSpace(n.officers.lines(" ")), "are", strings.TrimSpace(next.lines(" ")))
	}
	n.officers = next
}
