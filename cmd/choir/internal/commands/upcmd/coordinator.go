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

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/cmd/choir/internal/daemon"
	"choir.example/coordinator"
	"choir.example/internal/platform/sockets"
	"choir.example/internal/protocol"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

const pollInterval = 100 * time.Millisecond

const removedFormat = "coordinator %s was removed from the cluster; the nodes use the remaining " +
	"coordinators"

// startCoordinator creates the federation if it does not exist, and starts its coordinator.
// `address` and `at` are the values of the flags --address and --listen.
func (d *deployment) startCoordinator(ctx context.Context, address, at string) error {
	if err := d.writeCoordinatorConfig(); err != nil {
		return err
	}
	file, err := coordinatorfile.Read(d.folder.CoordinatorConfig())
	if err != nil {
		return err
	}
	log, err := d.openLog("coordinator", file.LogKeys)
	if err != nil {
		return err
	}
	cfg, deps := file.Config(), file.Deps(d.t, log, d.version)
	cfg.MayMove = true
	if address != "" && (address != cfg.Address || at != "") {
		cfg.Address, cfg.Listen = address, cmp.Or(at, listenAddressFor(address))
	}
	d.state.Opened = d.state.Opened || address != "" || !isLoopback(cfg.Address)
	if deps.Listener, err = d.listenAsCoordinator(&cfg); err != nil {
		return err
	}
	d.supervisor.closeOnExit(deps.Listener)
	if err := d.bootstrap(cfg, deps); err != nil {
		return err
	}
	replica, err := coordinator.New(cfg, deps)
	if errors.Is(err, coordinator.ErrRemoved) {
		d.printf(removedFormat, cfg.Name)
		d.dial = daemon.DialViaProxy
		return deps.Listener.Close()
	} else if err != nil {
		return err
	}
	d.supervisor.spawn(ctx, func(ctx context.Context) error {
		if err := replica.Run(ctx); !errors.Is(err, coordinator.ErrRemoved) {
			return err
		}
		d.printf(removedFormat, cfg.Name)
		return nil
	})
	d.dialLocally(file.Address, cfg.Address, deps.Listener.Addr())
	if cfg.Address != file.Address || cfg.Listen != file.Listen {
		return d.finishAddressChange(ctx, file.Address, cfg)
	}
	return d.saveState()
}

// listenAsCoordinator opens the coordinator's port. If an automatic port is in use and the
// federation has never been opened to other machines, it picks a free port instead.
func (d *deployment) listenAsCoordinator(cfg *coordinator.Config) (net.Listener, error) {
	if !d.state.Opened && cfg.Listen == "" {
		l, moved, err := listen(d.folder.CoordinatorConfig(), cfg.Address)
		if moved && err == nil {
			cfg.Address = l.Addr().String()
		}
		return l, err
	}
	l, err := net.Listen("tcp", cmp.Or(cfg.Listen, cfg.Address))
	_, port, _ := net.SplitHostPort(cfg.Address)
	switch {
	case sockets.IsInUse(err):
		return nil, usererr.WithHint(err, "stop the program that uses the port, or choose another port "+
			"with --address. If you change the port, machines that have already joined need a new "+
			"invitation")
	case err != nil:
		return nil, usererr.WithHint(err, "set --address to an address of this machine with a port "+
			"above 1023; behind NAT, add --listen :"+port)
	}
	return l, nil
}

// dialLocally sets d.dial so that the components in this process connect directly to the
// coordinator's listener. They do so whenever they dial the coordinator's current address or any of
// its past addresses. They therefore keep working after an address change, and need neither DNS nor
// a proxy.
func (d *deployment) dialLocally(was, address string, listens net.Addr) {
	d.address = address
	known := append(slices.Clone(d.state.Addresses), was, address)
	slices.Sort(known)
	known = slices.Compact(known)
	d.state.Addresses = known
	here := listens.String()
	if tcp, is := listens.(*net.TCPAddr); is && tcp.IP.IsUnspecified() {
		here = net.JoinHostPort(loopback, strconv.Itoa(tcp.Port))
	}
	d.dial = func(ctx context.Context, address string) (net.Conn, error) {
		if slices.Contains(known, address) {
			return daemon.DialTCP(ctx, here)
		}
		return daemon.DialViaProxy(ctx, address)
	}
}

// finishAddressChange waits until the federation has recorded the coordinator's new address, and
// only then writes that address to the configuration file.
func (d *deployment) finishAddressChange(
	ctx context.Context, was string, cfg coordinator.Config,
) error {
	before, err := readState(d.folder)
	if err != nil {
		return err
	}
	opened := d.state.Opened
	d.state.Opened = before.Opened
	// Nodes may learn the coordinator's new address at any moment from now on. Save the
	// deployment's state first, and only then wait for the coordinators to respond.
	if err := d.saveState(); err != nil {
		return err
	}
	f, err := d.operatorClient(ctx)
	if err != nil {
		return err
	}
	// A coordinator refuses to start at a new address if the federation has other coordinators.
	// operatorClient may have succeeded anyway, by reaching one of the others. So check for this
	// case here too.
	if len(f.Addresses) > 1 && cfg.Address != was {
		return fmt.Errorf("coordinator %s cannot move to %s; a coordinator can change its "+
			"address only if it is the federation's only coordinator", cfg.Name, cfg.Address)
	}
	if opened {
		err = setKeys(d.folder.CoordinatorConfig(),
			map[string]string{"address": cfg.Address, "listen": cfg.Listen})
	} else {
		err = saveMovedAddress(d.folder.CoordinatorConfig(), was, cfg.Address)
	}
	if err != nil {
		return err
	}
	d.printf("the coordinator is now at %s", cfg.Address)
	if before.Opened {
		d.printf("machines that have already joined need a new invitation with this address; run choir " +
			"invite NAME")
	}
	d.state.Opened = opened
	return d.saveState()
}

// operatorClient returns a client for the operator context in the deployment's directory. It waits
// until a majority of the coordinators is available.
func (d *deployment) operatorClient(ctx context.Context) (*client.Federation, error) {
	if d.operator != nil {
		return d.operator, nil
	}
	if err := d.renewOperator(); err != nil {
		return nil, err
	}
	f, err := client.ContextFlag{Context: d.folder.Context()}.Open(d.t)
	if err != nil {
		return nil, err
	}
	f.Dial, f.Messages = d.dial, io.Discard
	slow := time.NewTimer(stallTimeout)
	defer slow.Stop()
	for {
		s, err := f.Operators().GetStatus(ctx, &choirv1.StatusRequest{})
		if err != nil && status.Code(err) != codes.Unavailable {
			return nil, client.Explain(err)
		}
		if addresses := addressesOf(s); d.isReady(s, addresses) {
			d.operator = f
			return f, f.SaveAddresses(addresses)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-slow.C:
			d.printf("waiting for a majority of the coordinators; start the other coordinators, or see %s",
				d.folder.Path("logs", "coordinator.log"))
			d.signalStarted()
		case <-time.After(pollInterval):
		}
	}
}

// isReady reports whether the federation has recorded the coordinator's current address. If there
// is only one coordinator, isReady also requires that it has switched to the current protocol
// version. A job that is submitted before the switch would not store its keys.
func (d *deployment) isReady(s *choirv1.StatusReply, addresses []string) bool {
	return len(addresses) > 1 || len(addresses) == 1 &&
		(d.address == "" || addresses[0] == d.address && s.Protocol >= protocol.Current)
}

func addressesOf(s *choirv1.StatusReply) (addresses []string) {
	for _, r := range s.GetReplicas() {
		addresses = append(addresses, r.Address)
	}
	return addresses
}

// newToken creates a join token for one node. It also tells the coordinators which nodes run in
// this directory.
func newToken(
	ctx context.Context, f *client.Federation, life time.Duration, labels map[string]string,
	localNodes ...string,
) (string, error) {
	reply, err := f.Operators().CreateToken(ctx, &choirv1.CreateTokenRequest{Labels: labels,
		LifetimeMs: uint64(life.Milliseconds()), Role: string(seal.RoleNode),
		LocalNodes: localNodes})
	return reply.GetToken(), client.Explain(err)
}
