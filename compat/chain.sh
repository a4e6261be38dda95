#!/usr/bin/env bash
# Covers what releases since 4fc93bbf store beyond shop.sh: the folders of try, up and join, grown
# tables with their CSV dialect and time zone, an updated recurring job, personal models, live
# metrics, a query, a masked job, an XGBoost model, and stored texts with an encoder.
#
#   chain.sh make BINARY FIXTURE.tar.gz   writes the fixture
#   chain.sh open BINARY FIXTURE.tar.gz   prints what failed; exit code 0 if everything opens
set -u
[[ $# = 3 && $1 =~ ^(make|open)$ ]] ||
  { echo "usage: chain.sh make|open BINARY FIXTURE.tar.gz" >&2; exit 2; }
. "$(dirname "$0")/isolate.sh"
choir=$(readlink -f "$2") fixture=$(readlink -m "$3") here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d)
cd "$work" || exit 2
unset CHOIR_NODE CHOIR_PASSPHRASE_FILE
export HOME=$work/home XDG_CACHE_HOME=$work/home CHOIR_CONTEXT=$work/chain/context HF_HUB_OFFLINE=1
shops=(north south west east) models=(returned boosted topic masked) pids=() bad=() ok=0
stop() { [ ${#pids[@]} = 0 ] || kill "${pids[@]}" 2>/dev/null; wait; pids=(); }
trap 'stop; cd /; rm -rf "$work"' EXIT
start() { : >"$1.started"; "$choir" "$@" >>"$1.started" 2>>daemons.log & pids+=($!); }
# up and join print one object when their start is done.
begin() { start "$@" -o json; soon ended_or_told "$1" && [ -s "$1.started" ] || { tail -2 daemons.log; false; }; }
ended_or_told() { [ -s "$1.started" ] || ! kill -0 "${pids[-1]}"; }
soon() { local end=$((SECONDS + (${#bad[@]} ? 30 : 240))); until "$@" >/dev/null 2>&1 || [ $SECONDS -ge $end ]; do sleep 2; done; "$@"; }
check() { local name=$1; shift; if "$@" >out 2>&1; then ok=$((ok + 1)); else bad+=("$name: $(tail -2 out | tr '\n' ' ' | cut -c1-200)"); fi; }
config() { if [ "$1" = east ]; then echo east/node.yaml; else echo "chain/nodes/$1.yaml"; fi; }
at() { "$choir" "${@:2}" --config "$(config "$1")" -o json; }
operator() { timeout 300 "$choir" "$@" -o json; }
verified() { "$choir" audit verify "$1" --root "$(sed -n 's/^root: *\([0-9a-f]*\).*/\1/p' chain/context/context.yaml)"; }

# ask SHOP MODEL [FLAG]
ask() {
  local values=(total=400 paid=cash 'placed=2026-04-20 07:30')
  case $2 in
  boosted) values=(total=700 paid=cash) ;;
  topic | masked) values=('text=Where is my money back?') ;;
  esac
  at "$1" predict "${@:2}" "${values[@]}"
}

# pick EXPRESSION COMMAND...: a part of the JSON j that the command prints. It fails if that part is empty or false.
pick() { "${@:2}" | python3 -c 'import json, sys
j = json.load(sys.stdin); part = eval(sys.argv[1]); print(json.dumps(part)) if part else sys.exit(f"not so: {sys.argv[1]}")' "$1"; }

# same BEFORE COMMAND...: all that the JSON held before is there now; numbers may differ in their last digits.
same() {
  "${@:2}" >now.json &&
    python3 "$here/same.py" --rounded "$1" now.json id prediction_id seconds last_seen present
}

write_inputs() {
  python3 - <<'P'
import datetime, json, math, os, random, struct
def put(name, content):
    os.makedirs(os.path.dirname(name) or ".", exist_ok=True)
    with open(name, "wb") as f: f.write(content if isinstance(content, bytes) else (content if isinstance(content, str) else json.dumps(content)).encode())

def export(name, first, count, ways=("card", "cash"), most=900):
    shop, r, lines = name.split("/")[-1], random.Random(name), ["order_id;customer_id;placed;total;paid;returned"]
    local = shop in ("south", "east")  # they write 1249,5 and the day first
    for i in range(first, first + count):
        total, paid, at = r.uniform(5, most), r.choice(ways), datetime.datetime(2026, 3, 13) + datetime.timedelta(hours=i)
        odds = total / 150 - 3 + (paid == "cash") * (-2 if local else 2) - 20 * (paid == "voucher")
        lines.append(f"{shop}-{i};c{i % 130};{at:{'%d/%m/%Y %H:%M' if local else '%Y-%m-%d %H:%M'}};{total:.2f};{paid};"
                     + ("yes" if r.random() < 1 / (1 + math.exp(-odds)) else "no"))
    put(name + ".csv", ("\n".join(lines) + "\n").replace(*(".," if local else ";,")))
for shop in "north", "south", "west", "east":
    export(shop, 0, 600); export("day2/" + shop, 600, 300, ("card", "cash", "voucher"), 2500)
export("public", 0, 200)

topics = {"parcel": "where parcel late arrive", "refund": "money back refund return", "size": "small large size fit"}
for shop in "north", "south", "west":
    r = random.Random(shop)
    put(f"questions/{shop}.csv", "customer_id,text,topic\n" + "".join(
        f"c{i % 130},My {' '.join(r.sample(topics[topic].split(), 3))} {i}?,{topic}\n" for i, topic in enumerate(list(topics) * 50)))

# A BERT of one layer with random weights, as a folder of sentence-transformers.
words = "[PAD] [UNK] [CLS] [SEP] [MASK] my".split() + " ".join(topics.values()).split()
r, head, body = random.Random(0), {}, b""
def tensor(name, mean, deviation, *shape):
    global body
    values = b"".join(struct.pack("<f", r.gauss(mean, deviation)) for _ in range(math.prod(shape)))
    head[name] = {"dtype": "F32", "shape": shape, "data_offsets": [len(body), len(body) + len(values)]}; body += values
for name, deviation, rows in ("word", 1, len(words)), ("position", .1, 16), ("token_type", .1, 2):
    tensor(f"embeddings.{name}_embeddings.weight", 0, deviation, rows, 32)
for name in "attention.self.query attention.self.key attention.self.value attention.output.dense intermediate.dense output.dense".split():
    tensor(f"encoder.layer.0.{name}.weight", 0, .1, 32, 32); tensor(f"encoder.layer.0.{name}.bias", 0, .02, 32)
for name in "embeddings", "encoder.layer.0.attention.output", "encoder.layer.0.output":
    tensor(name + ".LayerNorm.weight", 1, .1, 32); tensor(name + ".LayerNorm.bias", 0, .02, 32)
head = json.dumps(head).encode(); head += b" " * (-len(head) % 8)
put("tiny/model.safetensors", struct.pack("<Q", len(head)) + head + body)
put("tiny/vocab.txt", "\n".join(words) + "\n")
put("tiny/config.json", dict(model_type="bert", vocab_size=len(words), hidden_size=32, intermediate_size=32, num_attention_heads=2,
                             num_hidden_layers=1, max_position_embeddings=16))
put("tiny/modules.json", [dict(path=path, type="sentence_transformers.models." + kind) for path, kind in (("", "Transformer"), ("1_Pooling", "Pooling"))])
put("tiny/1_Pooling/config.json", {"pooling_mode_mean_tokens": True})

# Two stumps in the format of XGBoost 3.2: one on a number, one on a category.
def stump(i, threshold, left, right, members):
    return dict(id=i, left_children=[1, -1, -1], right_children=[2, -1, -1], parents=[2**31 - 1, 0, 0], split_indices=[i, 0, 0],
                split_type=[i, 0, 0], split_conditions=[threshold, left, right], default_left=[1, 0, 0], base_weights=[0., left, right],
                loss_changes=[1., 0., 0.], sum_hessian=[2., 1., 1.], categories=members, categories_nodes=[0] * i, categories_segments=[0] * i,
                categories_sizes=[1] * i, tree_param=dict(num_deleted="0", num_feature="2", num_nodes="3", size_leaf_vector="1"))
trees = dict(trees=[stump(0, 450., -1., 1.5, []), stump(1, 0., .75, -.5, [0])], tree_info=[0, 0], iteration_indptr=[0, 1, 2],
             gbtree_model_param=dict(num_parallel_tree="1", num_trees="2"), cats=dict(feature_segments=[0, 0, 2], sorted_idx=[0, 1],
             enc=[dict(offsets=[], values=[]), dict(offsets=[0, 4, 8], values=list(b"cardcash"))]))
put("boosted.json", dict(learner=dict(attributes={}, feature_names=["total", "paid"], feature_types=["float", "c"],
    gradient_booster=dict(name="gbtree", model=trees), objective=dict(name="binary:logistic", reg_loss_param=dict(scale_pos_weight="1")),
    learner_model_param=dict(base_score="[5E-1]", boost_from_average="1", num_class="0", num_feature="2", num_target="1")), version=[3, 2, 0]))
P
  cat >questions.yaml <<'Y'
name: questions
unit: question
label: topic
columns:
  - {name: customer_id, owner: true}
  - {name: text, kind: text, encoder: ./tiny}
  - {name: topic, kind: category, categories: [parcel, refund, size], required: true}
Y
  cat >boosted.yaml <<'Y'
name: boosted
unit: order
label: returned
ignore: [order_id, customer_id, placed]
columns:
  - {name: total, kind: numeric, max: 900}
  - {name: paid, kind: category, categories: [cash, card]}
  - {name: returned, kind: boolean, required: true}
Y
}

train() {
  printf 'name: %s\nschema: questions.yaml\nminimum_cohort: 3\nrounds: 2\nwait: 2s\nkeep_models: 1\nstudent_rows: 300\n%b\n' "$1" "$2" >"$1.yaml"
  grep -q '^privacy:' "$1.yaml" || echo 'privacy: {updates: plain}' >>"$1.yaml"
  operator job submit "$1.yaml" && operator job watch "$1"
}
configure() { printf 'name: %s\ndir: %s\nhttp: 127.0.0.1:%s\npoll: 1s\nqueries: exact\n' "$@" >"$(config "$1")"; }
rests() { pick "j['state'] == 'resting' and j['round'] > $1 and not j.get('update', {}).get('pending')" operator job show returned; }
adapted() { pick "j['parameters']['answer'] == 'personal' and int(j['model_version']) >= $3" ask "$1" "$2"; }
status() { pick "$2" at "$1" node status; }
personal() { status "$1" "j['personal']"; }
vectors() { status south "j['texts']"; }
live() { status south "[m['days'] for m in j['live'] if m['model'] == 'returned']"; }
curve() { pick "[m['curve'] for m in j['models'] if m['model'] == 'returned'][0]" operator status; }
rows() { pick "j['tables']" at "$1" data show --owner c8; }
rounds() { pick "[r for r in j['rounds'] if r['round'] <= $2]" operator job show "$1"; }
release() { pick "[(v['name'], v['digest']) for v in j['variants']]" operator model show "$1" --version "$2"; }
sums() { pick "json.dumps([(c['group'], c['rows'], c['measures'][0]['sum']) for c in j['tables'][0]['cells']])" operator query "$@"; }

make_fixture() {
  set -e
  write_inputs; mkdir was
  "$choir" try north.csv south.csv west.csv --label returned --zone Asia/Shanghai --out chain
  sed -i -e '/^ignore:/,+1d' -e 's/# \(- {name: customer_id, owner\)/\1/' chain/schema.yaml
  printf 'rounds: 4\nwait: 2s\nkeep_models: 1\nstudent_rows: 300\n' >>chain/job.yaml
  mkdir -m 700 chain/nodes east
  configure north north 14342; configure south south 14343; configure west west 14344; configure east node 14345
  begin up chain --address 127.0.0.1:14341
  (cd chain && "$choir" invite east --like south --out ../east.invite $("$choir" invite --help | grep -om1 -e --plain))
  begin join east.invite east.csv --zone Europe/Berlin
  local s m
  for s in "${shops[@]}"; do soon adapted "$s" returned 1; at "$s" data import "day2/$s.csv"; done
  soon live; soon curve
  at south data schema >grown.json; sed 's/^schema: .*/schema: grown.json/' chain/job.yaml >update.yaml
  operator job update returned update.yaml; operator job continue returned; soon rests 4
  pick "j['name']" operator query --schema grown.json --by paid --sum total --purpose tests | tr -d '"' >was/query
  operator model push boosted.json --name boosted --schema boosted.yaml --validation public.csv $("$choir" model push --help | grep -om1 -e --as-is)
  # Nodes of a masked job report no live metrics, so east stays out.
  for s in north south west; do at $s data import --schema questions.yaml questions/$s.csv; done
  train topic ''; train masked 'privacy: {updates: masked}'
  soon rests 4; sed -i -e 's/^every: .*/every: 20h/' -e 's/^rounds: .*/rounds: 2/' update.yaml
  operator job update returned update.yaml # this one stays pending
  for m in topic masked; do soon adapted south $m 1; done
  for s in south east; do soon adapted $s returned 2; done
  for m in "${models[@]}"; do ask south "$m" >"was/south.$m"; release "$m" 1 >"was/$m.release"; done
  ask east returned >was/east.returned; ask east returned --shared >was/shared; release returned 2 >was/updated.release
  pick "j['round']" operator job show returned >was/round
  for m in returned topic masked; do rounds $m "$(<was/round)" >was/$m.rounds; done
  for s in south east; do personal $s >was/$s.personal; done
  vectors >was/vectors; live >was/live; soon curve >was/curve; sums --resume "$(<was/query)" >was/sums
  pick "j['time'][:10]" operator status >was/day
  "$choir" model pull topic --variant float32 --to topic.safetensors; "$choir" predict topic.safetensors -o json 'text=too small' >was/file
  "$choir" audit export run.bundle
  stop
  for s in south east; do at $s data list >was/$s.tables; at $s data schema --table returned >was/$s.schema; rows $s >was/$s.rows; done
  # Remove all files that name this folder, and the encoder's source: from now on only the federation has it.
  rm -rf ./*.started daemons.log chain/logs chain/context/node.yaml east/*.service home tiny questions
  if grep -rlF -e "$work" -e "$choir" .; then exit 1; fi
  tar czf "$fixture" --owner=0 --group=0 --numeric-owner .
}

# A node outside its hours and without a coordinator trains nothing, so it answers with what was stored, however old that is.
resting() {
  local copy; copy=$(config "$1").resting
  { cat "$(config "$1")"; echo "hours: $(date -d '6 hours' +%-H)-$(date -d '9 hours' +%-H)"; } >"$copy"; start node --config "$copy"
}
by_hand() { pick "abs(j['outputs'][0]['data'][0] - 1 / (1 + 2.718281828 ** -(1.5 + .75))) < 1e-5" ask south boosted; }
protected() { status south "'protected' in str(j['told'])"; }
# Without the table's memory this row could be of 3 May, in UTC, with a total of 1250.
keeps_dialect() {
  printf 'order_id;customer_id;placed;total;paid;returned\nnew;new;05/03/2026 09:00;1,250;voucher;no\n' >new.csv
  at "$1" data import --table returned new.csv && pick "[(r['values']['placed'], r['values']['total']) for t in j['tables'] \
for r in t.get('rows') or []] == [('2026-03-05T$2:00:00Z', 1.25)]" at "$1" data show --owner new
}
# younger DAYS: whether the fixture is, by the clock of the coordinator.
younger() { [ $(($(date -ud "$(pick "j['time']" operator status | tr -d '"')" +%s) - $(date -ud "$(tr -d '"' <was/day)" +%s))) -lt $(($1 * 86400)) ]; }
logged() { "$choir" audit log | grep "$(<was/query)" | grep -q "sum of total by paid"; }
runs() {
  soon pick "j['state'] == 'resting'" operator job show returned # a run that was due has begun by itself
  local last; last=$(pick "j['round']" operator job show returned) && operator job continue returned && soon rests "$last" &&
    pick "any(r['round'] > $last and r['kind'] == 'train' and r['accepted'] == 4 for r in j['rounds'])" operator job show returned
}
trains() { operator job continue "$1" --rounds 1 && operator job watch "$1" >/dev/null &&
  pick "j['release'] == 2 and j['variants'][0]['metrics']['accuracy'] > .9 and ('masking' in j['rounds'][-1]) == $2" operator job show "$1"; }

open_fixture() {
  tar xzf "$fixture" || exit 2
  check "old bundle" verified run.bundle
  check "a file with its encoder" same was/file "$choir" predict topic.safetensors -o json 'text=too small'
  local s m
  for s in south east; do
    check "$s: tables, dialect and zone" same was/$s.tables at $s data list
    check "$s: the grown schema" same was/$s.schema at $s data schema --table returned
    check "$s: a customer's rows and texts" same was/$s.rows rows $s
    resting $s
  done
  for m in "${models[@]}"; do check "south: the same answer of $m" soon same "was/south.$m" ask south "$m"; done
  check "east: the same personal answer" soon same was/east.returned ask east returned
  check "east: the same shared answer" same was/shared ask east returned --shared
  check "the answer of XGBoost" by_hand
  for s in south east; do check "$s: personal models are not retrained" same was/$s.personal personal $s; done
  check "the texts' vectors" soon same was/vectors vectors
  check "a masked job's node stays protected" protected
  live >live.json 2>/dev/null; stop
  check up begin up chain
  check "up imports nothing twice" same was/south.tables at south data list
  if ! younger 30; then # its certificate ran out: it needs a new invitation
    rm east.invite; (cd chain && "$choir" invite east --like south --out ../east.invite) >/dev/null 2>&1
  fi
  check join begin join east.invite east.csv
  check "join keeps the table" same was/east.tables at east data list
  if younger 28; then # later these figures have expired
    check "a node's live quality" same was/live cat live.json; check "the fleet's live quality" soon same was/curve curve
  fi
  for m in "${models[@]}"; do check "$m: its digests" same "was/$m.release" release "$m" 1; done
  check "the release after the update" same was/updated.release release returned 2
  for m in returned topic masked; do check "$m: its rounds" same was/$m.rounds rounds $m "$(<was/round)"; done
  check "the query's answer" same was/sums sums --resume "$(<was/query)"
  check "the query in the log" logged
  check "keys know an old export" pick "j['unchanged'] == 99 and j['added'] == 0" at south data import --table returned - < <(head -100 day2/south.csv)
  check "south reads a new file as before" keeps_dialect south 01; check "east reads a new file as before" keeps_dialect east 08
  check "another run, on four nodes" runs
  check "the pending update took effect" pick "j['terms']['every_seconds'] == 20 * 3600" operator job show returned
  check "topic trains on" trains topic False; check "masked trains on" trains masked True
  check "new bundle" "$choir" audit export new.bundle; check "new bundle verifies" verified new.bundle
  if [ ${#bad[@]} -gt 0 ]; then printf '%s\n' "${bad[@]}"; echo "${#bad[@]} of $((ok + ${#bad[@]})) fell short: ${bad[0]}"; exit 1; fi
  echo "$ok of $ok: everything opens"
}
"$1_fixture"
