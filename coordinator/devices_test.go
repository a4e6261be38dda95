package coordinator

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// deviceFederation is a federation with one coordinator and an enroller.
type deviceFederation struct {
	*testFederation
	enroller *seal.Credential
}

func withEnroller(t *testing.T, test func(*testing.T, deviceFederation)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFederation(t, inMemory(t))
		f.extraLife = 365 * 24 * time.Hour
		f.found(1)
		f.wait("c1", "protocol 5", func(s *state.State) bool { return protocol.Devices.In(s.Speaks()) })
		f.operator = f.certify(seal.RoleOperator, "operator")
		test(t, deviceFederation{f, f.certify(seal.RoleEnroller, "app")})
		f.checkBundle()
	})
}

func (f deviceFederation) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f deviceFederation) anonymous() choirv1.EnrolmentClient {
	return choirv1.NewEnrolmentClient(f.connect("c1", nil))
}

// install enrols the device whose key is derived from seed.
func (f deviceFederation) install(seed string) *testNode {
	f.t.Helper()
	created, err := choirv1.NewOperatorsClient(f.connect("c1", f.enroller)).CreateToken(f.ctx(),
		&choirv1.CreateTokenRequest{Role: device.Role, LifetimeMs: 60_000})
	f.must(err)
	token, err := seal.ParseToken(created.Token)
	f.must(err)
	digest := sha256.Sum256([]byte(seed))
	key := ed25519.NewKeyFromSeed(digest[:])
	name := device.Name(key[ed25519.SeedSize:])
	reply, err := f.anonymous().Enrol(f.ctx(), enrolment(token, name, key))
	f.must(err)
	return &testNode{f: f.testFederation, name: name,
		cred: &seal.Credential{Chain: reply.Chain, Key: key}}
}

// skipDays lets time pass while the coordinator is down.
func (f deviceFederation) skipDays(days time.Duration) {
	stopped := f.kill("c1")
	time.Sleep(days * 24 * time.Hour)
	f.restart(stopped)
	time.Sleep(time.Minute)
}

func (f deviceFederation) renew(n *testNode) error {
	now := time.Now().UnixMilli()
	_, err := f.anonymous().Renew(f.ctx(), &choirv1.RenewRequest{Name: n.name, TimeMs: now,
		Chain: n.cred.Chain, Signature: seal.ProveRenewal(n.cred.Key, "test", n.name, now)})
	return err
}

func (f deviceFederation) ordersOf(n *testNode) *choirv1.SyncOrdersReply {
	reply, err := choirv1.NewOrdersClient(f.connect("c1", n.cred)).Sync(f.ctx(),
		&choirv1.SyncOrdersRequest{})
	f.must(err)
	return reply
}

func TestIdleDevicesExpireAndReturn(t *testing.T) {
	withEnroller(t, func(t *testing.T, f deviceFederation) {
		idle, active, revoked, left := f.install("idle"), f.install("b"), f.install("c"), f.install("d")
		_, err := f.operators().RevokeNode(f.ctx(), &choirv1.RevokeNodeRequest{Name: revoked.name})
		f.must(err)
		withdrawal := &audit.Withdrawn{Cluster: "test", Node: left.name}
		withdrawal.Sign(left.cred.Key)
		_, err = choirv1.NewWithdrawalsClient(f.connect("c1", nil)).Withdraw(f.ctx(),
			&choirv1.WithdrawRequest{Record: audit.Encode(withdrawal)})
		f.must(err)
		olga, secret := f.certify(seal.RoleOfficer, "olga"), []byte("customer")
		erase := &audit.Order{Cluster: "test", Number: 1, Action: audit.OrderErase, By: "olga",
			Nodes: []string{idle.name}, Secret: blob.ID(secret), TimeMS: time.Now().UnixMilli()}
		erase.Sign(olga)
		_, err = choirv1.NewOrdersClient(f.connect("c1", olga)).Give(f.ctx(),
			&choirv1.GiveOrderRequest{Record: audit.Encode(erase), Secret: secret})
		f.must(err)

		f.skipDays(90)
		f.must(f.renew(active))
		f.skipDays(31)
		for _, n := range []*testNode{idle, active, revoked, left} {
			got, err := f.anonymous().Membership(f.ctx(), &choirv1.MembershipRequest{
				Chain: n.cred.Chain, Signature: seal.ProveMembership(n.cred.Key, n.cred.Chain[0])})
			f.must(err)
			if err := f.renew(n); got.Lost != (n == idle) || got.Ended != (n == revoked || n == left) ||
				(err == nil) != (n == active) {
				t.Errorf("%s: membership %v, renewal %v", n.name, got, err)
			}
		}
		s := f.member("c1").replica.State()
		if s.DeviceCount() != 1 || s.DeviceTokens.Len()+len(s.Tokens) > 0 || len(s.OrderSecrets()) != 1 {
			t.Errorf("%d devices, %d tokens, secrets %v", s.DeviceCount(), s.DeviceTokens.Len(),
				s.OrderSecrets())
		}
		got := f.ordersOf(f.install("idle"))
		if len(got.News.Unanswered) != 1 || !slices.Equal(got.Orders[0].Secret, secret) {
			t.Errorf("expiry settled the erasure order: %v", got)
		}
	})
}

func TestRecallsReachDevicesWithoutAwaitingThem(t *testing.T) {
	withEnroller(t, func(t *testing.T, f deviceFederation) {
		phone, ada := f.install("a"), f.certify(seal.RoleOperator, "ada")
		f.must(f.give(recallOf(f.released(), ada, time.Now()), ada))
		if got := f.ordersOf(phone); len(got.Orders) != 1 || len(got.News.Unanswered) > 0 {
			t.Errorf("orders: %v", got)
		}
		recall := &audit.Order{Action: audit.OrderRecall}
		if audit.OrdersOf([]audit.Record{&audit.Enrolled{Node: phone.name}, recall})[0].Asks(phone.name) {
			t.Error("audit reports await the device")
		}
	})
}

func TestDevicesAreCountedButNotMonitored(t *testing.T) {
	withEnroller(t, func(t *testing.T, f deviceFederation) {
		f.install("silent")
		f.skipDays(20)
		phone, c := f.install("online"), f.member("c1")
		reply, err := phone.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Protocol: protocol.Current,
			Condition: &choirv1.Condition{Withheld: "x"}})
		f.must(err)
		if reply.Figures || c.presence.LocalConditions([]string{phone.name})[0].Known {
			t.Error("the coordinator requests or keeps a device's live metrics")
		}
		o := c.overview(f.ctx(), c.replica.State())
		if overview.DescribeFleet(o) != "2 devices: 1 online" || len(o.Concerns)+len(o.BlindSpots) > 0 {
			t.Errorf("overview: %v", o)
		}
		f.submit(testJob(t, 1))
		offers, err := choirv1.NewTableOffersClient(f.connect("c1", phone.cred)).List(f.ctx(),
			&choirv1.TableOffersRequest{})
		f.must(err)
		if offer, err := offers.Recv(); !errors.Is(err, io.EOF) {
			t.Errorf("a device was offered the table of a job for shops: %v, %v", offer, err)
		}
	})
}
