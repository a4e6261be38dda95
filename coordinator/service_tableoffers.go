package coordinator

import (
	"bytes"
	"maps"
	"slices"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol/device"
	choirv1 "choir.example/proto/choir/v1"
)

// tableOffersService tells nodes which tables their jobs need.
type tableOffersService struct {
	choirv1.UnimplementedTableOffersServer
	*Coordinator
}

// List implements choirv1.TableOffersServer. It offers the schema of a pending job update, so that
// owners can accept it before the next run. It omits jobs that wait for an officer.
func (c tableOffersService) List(
	req *choirv1.TableOffersRequest, stream choirv1.TableOffers_ListServer,
) (err error) {
	ctx, s := stream.Context(), c.replica.State()
	node, isDevice := s.Member(caller(ctx).Name), device.IsName(caller(ctx).Name)
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		j := s.Jobs[name]
		if j.Ended() || j.IsQuery() || s.WhyUnapproved(j, c.deps.Now()) != "" {
			continue
		}
		spec := j.MustSpec()
		if j.Update != nil && !s.UpdateAwaitsApproval(j) {
			spec = j.Update.MustSpec()
		}
		if len(spec.Schema) == 0 || !node.May(spec) || j.Declared().Devices != isDevice {
			continue
		}
		schema := spec.Schema
		if jobspec.IsOutline(spec) {
			if schema, err = c.blobs.Get(ctx, schemaBlob(spec)); err != nil {
				return rpcError("read the schema of job "+name, err)
			}
		}
		id := blob.ID(schema)
		if slices.ContainsFunc(req.Known, func(known []byte) bool { return bytes.Equal(known, id[:]) }) {
			schema = nil
		}
		err := stream.Send(&choirv1.TableOffer{Job: name, SchemaId: id[:], Schema: schema,
			TableSettings: j.TableSettings})
		if err != nil {
			return err
		}
	}
	return nil
}
