package upcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/coordinator"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const askAgain = 100 * time.Millisecond

const removed = "coordinator %s was removed; the nodes use the others"

// startCoordinator founds the federation if it is new, and runs its coordinator. address and at
// are the flags --address and --listen.
func (ch *chain) startCoordinator(ctx context.Context, address, at string) error {
	if err := ch.writeCoordinatorConfig(); err != nil {
		return err
	}
	file, err := coordinatorfile.Read(ch.folder.CoordinatorConfig())
	if err != nil {
		return err
	}
	log, err := ch.openLog("coordinator", file.LogKeys)
	if err != nil {
		return err
	}
	cfg, deps := file.Config(), file.Deps(ch.t, log, ch.version)
	cfg.MayMove = true
	if address != "" && (address != cfg.Address || at != "") {
		cfg.Address, cfg.Listen = address, cmp.Or(at, listenFor(address))
	}
	ch.done.Opened = ch.done.Opened || address != "" || !isLoopback(cfg.Address)
	if deps.Listener, err = ch.listenAsCoordinator(&cfg); err != nil {
		return err
	}
	ch.parts.closeAtEnd(deps.Listener)
	if err := ch.found(cfg, deps); err != nil {
		return err
	}
	replica, err := coordinator.New(cfg, deps)
	if errors.Is(err, coordinator.ErrRemoved) {
		ch.say(removed, cfg.Name)
		ch.dial = daemon.DialOut
		return deps.Listener.Close()
	} else if err != nil {
		return err
	}
	ch.parts.spawn(ctx, func(ctx context.Context) error {
		if err := replica.Run(ctx); !errors.Is(err, coordinator.ErrRemoved) {
			return err
		}
		ch.say(removed, cfg.Name)
		return nil
	})
	ch.shortenWay(file.Address, cfg.Address, deps.Listener.Addr())
	if cfg.Address != file.Address || cfg.Listen != file.Listen {
		return ch.finishMove(ctx, file.Address, cfg)
	}
	return ch.saveProgress()
}

// listenAsCoordinator opens the coordinator's port. It takes another one only while no other
// machine can know the old one.
func (ch *chain) listenAsCoordinator(cfg *coordinator.Config) (net.Listener, error) {
	if !ch.done.Opened && cfg.Listen == "" {
		l, moved, err := listen(cfg.Address)
		if moved && err == nil {
			cfg.Address = l.Addr().String()
		}
		return l, err
	}
	l, err := net.Listen("tcp", cmp.Or(cfg.Listen, cfg.Address))
	_, port, _ := net.SplitHostPort(cfg.Address)
	switch {
	case sockets.IsInUse(err):
		return nil, usererr.WithHint(err, "stop the program that uses the port, or choose another one "+
			"with --address; machines that have joined then need a new invitation")
	case err != nil:
		return nil, usererr.WithHint(err, "give --address an address of this machine, and a port above "+
			"1023; behind NAT, add --listen :"+port)
	}
	return l, nil
}

// shortenWay makes the parts of this process reach the coordinator where it listens, by whichever
// of its addresses they know it. So they follow a move, and need neither name server nor proxy.
func (ch *chain) shortenWay(was, address string, listens net.Addr) {
	ch.address = address
	known := append(slices.Clone(ch.done.Addresses), was, address)
	slices.Sort(known)
	known = slices.Compact(known)
	ch.done.Addresses = known
	here := listens.String()
	if tcp, is := listens.(*net.TCPAddr); is && tcp.IP.IsUnspecified() {
		here = net.JoinHostPort(loopback, strconv.Itoa(tcp.Port))
	}
	ch.dial = func(ctx context.Context, address string) (net.Conn, error) {
		if slices.Contains(known, address) {
			return daemon.DialTCP(ctx, here)
		}
		return daemon.DialOut(ctx, address)
	}
}

// finishMove waits until the federation knows the coordinator's new address, and only then writes
// it into the configuration.
func (ch *chain) finishMove(ctx context.Context, was string, cfg coordinator.Config) error {
	before, err := readProgress(ch.folder)
	if err != nil {
		return err
	}
	opened := ch.done.Opened
	ch.done.Opened = before.Opened
	if err := ch.saveProgress(); err != nil { // nodes may learn the address from now on
		return err
	}
	f, err := ch.asOperator(ctx)
	if err != nil {
		return err
	}
	// Other coordinators can answer before this one has refused to start at the new address.
	if len(f.Addresses) > 1 && cfg.Address != was {
		return fmt.Errorf("coordinator %s cannot move to %s; only a federation's sole coordinator "+
			"can move", cfg.Name, cfg.Address)
	}
	err = setKeys(ch.folder.CoordinatorConfig(),
		map[string]string{"address": cfg.Address, "listen": cfg.Listen})
	if err != nil {
		return err
	}
	ch.say("the coordinator is now at %s", cfg.Address)
	if before.Opened {
		ch.say("machines that have joined need a new invitation to find it: choir invite NAME")
	}
	ch.done.Opened = opened
	return ch.saveProgress()
}

// asOperator returns the client of the folder's context, once the coordinators can decide.
func (ch *chain) asOperator(ctx context.Context) (*client.Federation, error) {
	if ch.operator != nil {
		return ch.operator, nil
	}
	if err := ch.renewOperator(); err != nil {
		return nil, err
	}
	f, err := client.ContextFlag{Context: ch.folder.Context()}.Open(ch.t)
	if err != nil {
		return nil, err
	}
	f.Dial, f.Messages = ch.dial, io.Discard
	slow := time.NewTimer(patience)
	defer slow.Stop()
	for {
		s, err := f.Operators().GetStatus(ctx, &choirv1.StatusRequest{})
		if err != nil && status.Code(err) != codes.Unavailable {
			return nil, client.Explain(err)
		}
		if addresses := addressesOf(s); ch.isReady(s, addresses) {
			ch.operator = f
			return f, f.KeepAddresses(addresses)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-slow.C:
			ch.say("waiting for a majority of the coordinators; start the others, or see %s",
				ch.folder.Path("logs", "coordinator.log"))
			ch.started()
		case <-time.After(askAgain):
		}
	}
}

// isReady reports whether the federation knows where its coordinator is. One that is alone must
// also have adopted its protocol, or a job would get older defaults.
func (ch *chain) isReady(s *choirv1.StatusReply, addresses []string) bool {
	return len(addresses) > 1 || len(addresses) == 1 &&
		(ch.address == "" || addresses[0] == ch.address && s.Protocol >= protocol.Current)
}

func addressesOf(s *choirv1.StatusReply) (addresses []string) {
	for _, r := range s.GetReplicas() {
		addresses = append(addresses, r.Address)
	}
	return addresses
}

// newToken makes a token for one node.
func newToken(ctx context.Context, f *client.Federation, life time.Duration) (string, error) {
	reply, err := f.Operators().CreateToken(ctx, &choirv1.CreateTokenRequest{
		LifetimeMs: uint64(life.Milliseconds()), Role: string(seal.RoleNode)})
	return reply.GetToken(), client.Explain(err)
}
