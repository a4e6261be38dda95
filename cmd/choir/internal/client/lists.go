package client

import (
	"context"
	"fmt"
	"os"
	"slices"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// pageSize is the number of entries requested per page. A message is limited to 4 MiB, and an entry
// with many labels can take several KiB.
const pageSize = 500

// allPages fetches all pages of a list and concatenates them. The get callback fetches the page for
// a page token. The token of the first page is empty.
func allPages[T any](
	get func(token string) (page []T, next string, err error),
) (all []T, err error) {
	for token := ""; ; {
		page, next, err := get(token)
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if next == "" {
			return all, nil
		}
		token = next
	}
}

// Jobs lists all jobs.
func (f *Federation) Jobs(ctx context.Context) ([]*choirv1.JobStatus, error) {
	return allPages(func(token string) ([]*choirv1.JobStatus, string, error) {
		reply, err := f.Operators().ListJobs(ctx,
			&choirv1.ListJobsRequest{PageSize: pageSize, PageToken: token})
		return reply.GetJobs(), reply.GetNextPageToken(), err
	})
}

// Releases lists all releases.
func (f *Federation) Releases(ctx context.Context) ([]*choirv1.Release, error) {
	return allPages(func(token string) ([]*choirv1.Release, string, error) {
		reply, err := f.Operators().ListReleases(ctx,
			&choirv1.ListReleasesRequest{PageSize: pageSize, PageToken: token})
		return reply.GetReleases(), reply.GetNextPageToken(), err
	})
}

// Joins lists the join requests from new coordinators.
func (f *Federation) Joins(ctx context.Context) ([]*choirv1.JoinStatus, error) {
	reply, err := f.Operators().ListJoins(ctx, &choirv1.ListJoinsRequest{})
	return reply.GetJoins(), err
}

// Nodes lists all nodes.
func (f *Federation) Nodes(ctx context.Context) ([]*choirv1.NodeStatus, error) {
	return allPages(func(token string) ([]*choirv1.NodeStatus, string, error) {
		reply, err := f.Operators().ListNodes(ctx,
			&choirv1.ListNodesRequest{PageSize: pageSize, PageToken: token})
		return reply.GetNodes(), reply.GetNextPageToken(), err
	})
}

// Tokens lists all tokens.
func (f *Federation) Tokens(ctx context.Context) ([]*choirv1.TokenStatus, error) {
	return allPages(func(token string) ([]*choirv1.TokenStatus, string, error) {
		reply, err := f.Operators().ListTokens(ctx,
			&choirv1.ListTokensRequest{PageSize: pageSize, PageToken: token})
		return reply.GetTokens(), reply.GetNextPageToken(), err
	})
}

// Status fetches the federation's status and saves the coordinators' current addresses in the
// context.
func (f *Federation) Status(ctx context.Context) (*choirv1.StatusReply, error) {
	s, err := f.Operators().GetStatus(ctx, &choirv1.StatusRequest{})
	if status.Code(err) == codes.Unavailable {
		s, err = f.Operators().GetStatus(ctx, &choirv1.StatusRequest{Unconfirmed: true})
	}
	if err != nil {
		return nil, Explain(err)
	}
	if err := f.SaveAddresses(addressesOf(s)); err != nil && !os.IsPermission(err) {
		return nil, err
	}
	return s, nil
}

// RefreshAddresses updates the coordinator addresses in an officer's or auditor's context, ignoring
// errors. The addresses are normally updated by status requests, which these users rarely make.
// With an outdated list, they would lose access when the only coordinator on the list fails.
func (f *Federation) RefreshAddresses(ctx context.Context) {
	if f.Role != seal.RoleOperator {
		_, _ = f.Status(ctx)
	}
}

// AddressesAt returns the coordinators' addresses as the coordinator at one address knows them. It
// does not save them, so it may run concurrently with other calls.
func (f *Federation) AddressesAt(ctx context.Context, address string) ([]string, error) {
	conn, err := (&failoverConn{f}).dial(address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, ConnectTimeout)
	defer cancel()
	s, err := choirv1.NewOperatorsClient(conn).GetStatus(ctx,
		&choirv1.StatusRequest{Unconfirmed: true})
	return addressesOf(s), err
}

func addressesOf(s *choirv1.StatusReply) (addresses []string) {
	for _, r := range s.GetReplicas() {
		addresses = append(addresses, r.Address)
	}
	return addresses
}

// JoinRequest returns the join request of the named coordinator.
func (f *Federation) JoinRequest(ctx context.Context, name string) (*choirv1.JoinStatus, error) {
	joins, err := f.Joins(ctx)
	if err != nil {
		return nil, Explain(err)
	}
	var names []string
	for _, j := range joins {
		if j.Name == name {
			return j, nil
		}
		names = append(names, j.Name)
	}
	if len(names) > 0 {
		return nil, usererr.WithHint(fmt.Errorf("there is no join request from coordinator %s", name),
			usererr.Suggest(name, names))
	}
	return nil, usererr.WithHint(fmt.Errorf("there is no join request from coordinator %s", name),
		"start the coordinator with choir coordinator --join TOKEN-FILE --config FILE")
}

// DeprioritizeAddress moves the named coordinator's address to the end of the address list. Call it
// before removing a coordinator, which may shut down before it can respond to the request.
func (f *Federation) DeprioritizeAddress(ctx context.Context, name string) error {
	s, err := f.Status(ctx)
	if err != nil {
		return err
	}
	for _, r := range s.Replicas {
		if i := slices.Index(f.Addresses, r.Address); r.Name == name && i >= 0 {
			f.Addresses = append(slices.Delete(slices.Clone(f.Addresses), i, i+1), r.Address)
		}
	}
	return nil
}
