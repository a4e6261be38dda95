package main

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/png"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/model"
)

const zonedOrders = `name: orders
unit: order
label: back
grow: true
columns:
  - {name: at, kind: time, zone: "ZONE", aliases: [when]}
  - {name: hour, part: hour, of: at}
  - {name: back, kind: boolean}
`

// wantLoaded imports a file and checks that the output contains want.
func (n nightly) wantLoaded(file, flags, want string) {
	if said, ok := n.load([]byte(file), flags); !ok || !strings.Contains(said, want) {
		n.t.Errorf("import %s: %s\nwant %q", flags, said, want)
	}
}

// wantListed checks that the output of choir data list contains want.
func (n nightly) wantListed(table, want string) {
	said := n.choir("data list --config ./n1.yaml --table %s", table)
	if !strings.Contains(said, want) {
		n.t.Errorf("the list is %s\nwant %q", said, want)
	}
}

func TestASharedSchemaFileMovesNoShopToItsZone(t *testing.T) {
	t.Parallel()
	withNightly(t, func(n nightly) {
		n.write("plain.yaml", "%s", strings.Replace(zonedOrders, "ZONE", "", 1))
		n.write("berlin.yaml", "%s", strings.Replace(zonedOrders, "ZONE", "Europe/Berlin", 1))
		n.wantLoaded("at,back\n1999-07-01 20:00,1\n", "--schema ./plain.yaml", "1 row added")
		n.wantLoaded("at,back\n1999-07-02 20:00,1\n", "--schema ./berlin.yaml",
			"choir data schema --zone Europe/Berlin")
		if said := n.choir("data list --config ./n1.yaml"); strings.Contains(said, "zone") {
			n.t.Errorf("an import has set a zone: %s", said)
		}
		n.choir("data schema --config ./n1.yaml --zone America/New_York")
		n.wantLoaded("when,back\n1999-07-03 20:00,1\n", "", "1 row added")
		n.choir("data schema --config ./n1.yaml ./berlin.yaml")
		n.wantListed("orders", "in time zone America/New_York")
		n.choir("data schema --config ./n1.yaml ./berlin.yaml --zone Asia/Tokyo")
		n.wantListed("orders", "in time zone Asia/Tokyo")
	})
}

func TestATableOfNamedImagesRemembersItsFiles(t *testing.T) {
	t.Parallel()
	withNightly(t, func(n nightly) {
		var photo bytes.Buffer
		n.must(png.Encode(&photo, image.NewGray(image.Rect(0, 0, 2, 2))))
		n.write("a.png", "%s", photo.Bytes())
		n.write("photos.yaml", `name: photos
unit: image
image: [64, 64, 3]
label: back
columns:
  - {name: back, kind: boolean}
`)
		n.wantLoaded("image;back\na.png;gut\na.png;mies\n", "--schema ./photos.yaml --positive gut",
			"saved for later imports: --positive gut")
		n.wantLoaded("image;back\na.png;mies\n", "--missing offen --dry-run", "1 unchanged")
		n.wantLoaded("image;back\na.png;mies\na.png;gut\na.png;gut\n", "",
			"1 row added, 0 replaced, 2 unchanged")
		n.wantListed("photos", `format options of table photos: --separator=";" --positive gut`)
	})
}

// Setting the time zone must not turn the vocabulary learnt from rows into declared values, which
// would outlive those rows.
func TestAZoneDeclaresNoGrownWord(t *testing.T) {
	t.Parallel()
	withNightly(t, func(n nightly) {
		n.write("orders.yaml", "%s  - {name: kind, kind: category, categories: [shoes]}\n",
			strings.Replace(zonedOrders, "ZONE", "UTC", 1))
		n.wantLoaded("at,back,kind\n2039-03-01 10:00,no,shoes\n", "--schema ./orders.yaml", "1 row added")
		said, _ := n.load([]byte("at,back,kind\n"+strings.Repeat("2039-03-02 10:00,no,skis\n", 9)), "")
		_, id, _ := strings.Cut(said, "n1: import ")
		n.choir("data schema --config ./n1.yaml --zone Europe/Berlin")
		n.choir("data delete --config ./n1.yaml --yes %.8s", id)
		schema := n.choir("data schema --config ./n1.yaml --all -o json")
		if strings.Contains(schema, "skis") || !strings.Contains(schema, "Europe/Berlin") {
			n.t.Errorf("after its last row: %s", schema)
		}
	})
}

// saveRelease gives the node a release for orders with a time zone, as if the node had fetched it.
func (n nightly) saveRelease(zone string) (plain *schemas.Schema) {
	n.write("n1.yaml", "name: n1\ndir: n1\nvariant: float32\n")
	plain, err := rowsfile.ReadTableSchema(
		n.write("plain.yaml", "%s", strings.Replace(zonedOrders, "ZONE", "", 1)))
	n.must(err)
	m := &model.Model{Name: "m", Variant: "float32", Schema: plain.WithZone(zone)}
	m.Statistics, err = schemas.NewStatistics(m.Schema,
		schemas.Collect(m.Schema, []schemas.Row{{0, 1, 1}, {0, 2, 0}}))
	n.must(err)
	m.Network, err = model.MLP(m.Schema.Features(), 4).Compile()
	n.must(err)
	m.Params = m.Network.Initial(1)
	body, err := m.Encode()
	n.must(err)
	id := blob.ID(body)
	n.write("n1/release-6d.choir", "%s%s%s", binary.BigEndian.AppendUint64(nil, 1), id[:], body)
	return plain
}

func TestANewTableTakesTheZoneOfTheServedRelease(t *testing.T) {
	t.Parallel()
	withNightly(t, func(n nightly) {
		plain, file := n.saveRelease("Asia/Tokyo"), "at,back\n1999-07-01 20:00,1\n"
		n.wantLoaded(file, "--schema ./plain.yaml --zone Europe/Berlin --dry-run",
			"predictions may change")
		n.wantLoaded(file, "--schema ./plain.yaml", "1 row added")
		n.wantListed("orders", "in time zone Asia/Tokyo")

		n.choir("data drop --config ./n1.yaml orders --yes")
		n.write("drafted.yaml", "%s", strings.Replace(zonedOrders, "ZONE", "UTC", 1))
		n.wantLoaded(file, "--schema ./drafted.yaml", "1 row added")
		n.wantListed("orders", "in time zone Asia/Tokyo")

		n.choir("data drop --config ./n1.yaml orders --yes")
		running := &lifeShop{name: "n1", knows: n.address}
		n.switchOn(running)
		synctest.Wait()
		table, err := running.node.Tables().SetSchema("", plain)
		n.must(err)
		if zone := table.Schema().Zone(); zone != "Asia/Tokyo" {
			n.t.Errorf("on a running node the zone is %q", zone)
		}
	})
}
