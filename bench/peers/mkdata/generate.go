package main

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"regexp"
	"sort"
	"strconv"
	"strings"
	"time"
)

// The trace that the queries search for: 12 lines, 58 % into the data, half of them in `shop`.
const needle = "7c1e9b52d04a4f6e8b3d5a97e2c60f18"

const base62 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

// In the text, <name> is a slot, and <a|b> is a choice that favours the first values.
type template struct {
	severity string
	weight   float64
	text     string
}

const (
	zap  = `{"level":"<lvl>","ts":<epoch>,"caller":`
	ids  = `,"trace_id":"<trace>","span_id":"<hex16>"`
	req  = `,"method":"<method>","path":"<path>"`
	java = `{"@timestamp":"<iso>","level":"<LVL>","thread_name":"http-nio-8080-exec-<n32>","logger_name":`
	pino = `{"level":"<lvl>","time":<millis>,"pid":1,"hostname":"<self>"`
	lfmt = `time=<iso> level=<lvl> `
	pg   = `<clock> UTC [<n99999>] app@<table> `
	py   = `[<clock>: <LVL>/ForkPoolWorker-<n32>] `
)

var kinds = map[string][]template{
	"go": {
		{"info", 55, zap + `"http/middleware.go:88","msg":"request completed"` + ids + req + `,"status":<ok>,"duration_ms":<ms>,"bytes":<size>,"user_id":"<user>","client_ip":"<ip>"}`},
		{"warn", 4, zap + `"http/middleware.go:92","msg":"request rejected"` + ids + req + `,"status":<4xx>,"duration_ms":<ms>,"bytes":<n999>,"user_id":"<user>","client_ip":"<ip>"}`},
		{"error", 1, zap + `"http/middleware.go:97","msg":"request failed: <err>"` + ids + req + `,"status":<5xx>,"duration_ms":<slow>,"bytes":<n999>,"user_id":"<user>","client_ip":"<ip>"}`},
		{"debug", 14, zap + `"cache/redis.go:141","msg":"cache <hit>"` + ids + `,"key":"<table>:<id>","ttl_s":<n999>}`},
		{"info", 10, zap + `"store/query.go:203","msg":"query finished"` + ids + `,"table":"<table>","rows":<n32>,"db_ms":<ms>}`},
		{"info", 6, zap + `"orders/create.go:57","msg":"order created"` + ids + `,"order_id":"<uuid>","user_id":"<user>","total":<price>,"currency":"<currency>","items":[<skus>]}`},
		{"warn", 2, zap + `"client/retry.go:64","msg":"retrying call to <svc>: <err>"` + ids + `,"attempt":<n5>,"backoff_ms":<n999>}`},
		{"error", .004, zap + `"ledger/verify.go:31","msg":"checksum mismatch, record quarantined"` + ids + `,"record":"<uuid>"}`},
	},
	"java": {
		{"info", 40, java + `"com.acme.web.AccessFilter","message":"request completed"` + ids + req + `,"status":<ok>,"duration_ms":<ms>,"bytes":<size>,"user_id":"<user>"}`},
		{"warn", 3, java + `"com.acme.web.AccessFilter","message":"request rejected"` + ids + req + `,"status":<4xx>,"duration_ms":<ms>,"bytes":<n999>,"user_id":"<user>"}`},
		{"error", .8, java + `"com.acme.web.AccessFilter","message":"Request Timed Out after <n99999>ms calling <svc>"` + ids + req + `,"status":504,"duration_ms":<slow>,"bytes":0,"user_id":"<user>"}`},
		{"info", 18, java + `"com.acme.<svc>.<Class>Service","message":"<Class> <id> moved from <state> to <state> by <email>"` + ids + `}`},
		{"info", 10, java + `"org.apache.kafka.clients.consumer.internals.ConsumerCoordinator","message":"[Consumer clientId=<svc>-<n5>, groupId=<svc>] Committed offset <seq> for partition <table>-<n32>"}`},
		{"debug", 8, java + `"org.hibernate.SQL","message":"select t.id, t.state, t.updated_at from <table> t where t.id=? and t.tenant=?"` + ids + `}`},
		{"error", .3, java + `"com.acme.<svc>.<Class>Service","message":"Unhandled java.lang.NullPointerException in <Class>Controller"` + ids + `,"stack_trace":"<frames>"}`},
		{"warn", .7, java + `"com.zaxxer.hikari.pool.HikariPool","message":"HikariPool-1 - Connection is not available, request timed out after <n99999>ms."}`},
	},
	"node": {
		{"info", 50, pino + ids + req + `,"status":<ok>,"duration_ms":<ms>,"bytes":<size>,"user_id":"<user>","headers":{"host":"<svc>.example.com","user-agent":"<agent>"},"msg":"request completed"}`},
		{"error", 1, pino + ids + req + `,"status":<5xx>,"duration_ms":<slow>,"bytes":0,"user_id":"<user>","err":{"type":"FetchError","code":"ECONNRESET"},"msg":"upstream <svc> failed: <err>"}`},
		{"info", 12, pino + ids + `,"session":"<b64>","user_id":"<user>","msg":"session refreshed"}`},
		{"info", 10, pino + ids + `,"terms":"<word> <word>","hits":<n999>,"msg":"search served"}`},
		{"warn", 1, `(node:1) MaxListenersExceededWarning: Possible EventEmitter memory leak detected. <n32> listeners added`},
	},
	"logfmt": {
		{"info", 30, lfmt + `msg="job completed" job=<uuid> queue=<table> took=<ms>ms trace=<trace>`},
		{"info", 20, lfmt + `msg="reconciling" controller=<svc> object=<svc>/<word>-<n999> generation=<n32>`},
		{"debug", 12, lfmt + `msg="lease renewed" holder=<self> term=<seq>`},
		{"warn", 3, lfmt + `msg="probe failed" target=<podip>:8080 err="<err>"`},
		{"error", 1, lfmt + `msg="sync aborted" peer=<svc> err="<err>" trace=<trace>`},
		{"error", .002, lfmt + `msg="block quarantined" block=<hex16>`},
	},
	"envoy": {
		{"info", 60, `[<iso>] "<method> <path> HTTP/1.1" <ok> - via_upstream - "-" <n999> <size> <n999> <n999> "<ip>" "<agent>" "<uuid>" "<svc>:8080" "<podip>:8080" outbound|8080||<svc>.svc.cluster.local <trace>`},
		{"warn", 1, `[<iso>] "<method> <path> HTTP/1.1" 503 UF upstream_reset_before_response_started{connection_failure} - "-" 0 91 <n999> - "<ip>" "<agent>" "<uuid>" "<svc>:8080" "<podip>:8080" <trace>`},
	},
	"nginx": {
		{"info", 60, `<ip> - - [<clf>] "<method> <path> HTTP/2.0" <ok> <size> "https://www.example.com/<word>" "<agent>"`},
		{"info", 5, `<ip> - - [<clf>] "<method> <path> HTTP/1.1" <4xx> <n999> "-" "<agent>"`},
		{"error", 1, `<clock> [error] 31#31: *<seq> upstream timed out (110: Operation timed out) while reading response header from upstream, client: <ip>, upstream: "http://<podip>:8080<path>"`},
	},
	"postgres": {
		{"info", 30, pg + `LOG:  duration: <ms> ms  statement: SELECT * FROM <table> WHERE id = <id> AND state = '<state>'`},
		{"info", 12, pg + `LOG:  duration: <ms> ms  statement: UPDATE <table> SET state = '<state>', updated_at = now() WHERE uuid = '<uuid>'`},
		{"info", 10, pg + `LOG:  connection authorized: user=app database=<table> application_name=<svc>`},
		{"info", 2, pg + `LOG:  checkpoint complete: wrote <n99999> buffers; <n5> WAL file(s) added; write=<ms> s, sync=<ms> s`},
		{"error", .5, pg + `ERROR:  duplicate key value violates unique constraint "<table>_pkey"`},
		{"error", .05, pg + `ERROR:  deadlock detected: process <n99999> waits for ShareLock on transaction <seq>`},
	},
	"python": {
		{"info", 20, py + `Task tasks.<word>_<table>[<uuid>] received`},
		{"info", 20, py + `Task tasks.<word>_<table>[<uuid>] succeeded in <ms>s: None`},
		{"info", 6, py + `sent <word> mail to <email> message_id=<b64>`},
		{"warn", 2, py + `Retrying in <n32>s: <err>`},
		{"error", .5, py + "Task raised unexpected: KeyError('<word>')\nTraceback (most recent call last):\n  File \"/app/tasks/<table>.py\", line <n999>, in run\n    value = payload['<word>']\nKeyError: '<word>'"},
	},
	"klog": {
		{"info", 30, `I<klog>       1 httplog.go:132] "HTTP" verb="<method>" URI="/api/v1/namespaces/<svc>/pods/<word>-<hex16>" latency="<ms>ms" audit-ID="<uuid>" srcIP="<podip>:<n99999>" resp=<ok>`},
		{"info", 12, `I<klog>       1 event.go:389] "Event occurred" object="<svc>/<word>" kind="Deployment" reason="ScalingReplicaSet" count=<n32>`},
		{"warn", 2, `W<klog>       1 reflector.go:561] watch of *v1.<Class> ended with: too old resource version: <seq>`},
		{"error", 1, `E<klog>       1 leaderelection.go:436] error retrieving resource lock <svc>/<word>: <err>`},
	},
}

var (
	services = strings.Fields("checkout cart catalog payments search gateway orders users pricing inventory shipping reviews mail fraud coupons ledger media auth geo billing wallet loyalty feeds reports")
	shop     = strings.Fields("go java node go java envoy go node postgres go java python logfmt go java node go logfmt python go java postgres node go")
	others   = strings.Fields("go go go java java node logfmt logfmt envoy nginx nginx postgres python python klog")
	words    = strings.Fields("red blue green linen cotton steel oak lamp chair table shoe coat phone cable desk mug book tent bike watch ring sofa rug pan knife towel brush clock frame bag welcome invoice export resize digest renew")
	tables   = strings.Fields("orders users payments events items sessions audit invoices shipments coupons refunds devices products")
	routes   = strings.Fields("/api/v1/products/# /api/v1/cart /api/v1/orders/# /api/v1/search /healthz /api/v1/users/#/profile /api/v1/checkout /api/v2/reviews/# /login /api/v1/payments/#/capture")
	agents   = []string{"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/141.0.0.0 Safari/537.36", "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 Mobile/15E148", "okhttp/4.12.0", "Go-http-client/2.0", "kube-probe/1.33", "curl/8.5.0"}
)

type part struct {
	literal string
	slot    func()
}

type workload struct {
	namespace, name, kind string
	pods                  int
	period, phase         int64 // of rollouts, in seconds
	pace                  float64
	streams               map[int64]*stream
	names                 map[int64]string
}

func newWorkload(r *rand.Rand, namespace, name, kind string, share float64) *workload {
	return &workload{namespace, name, kind, 1 + r.IntN(2) + int(share*200), 20000 + r.Int64N(200000), r.Int64N(200000), .5 + 2*r.Float64(), map[int64]*stream{}, map[int64]string{}}
}

func cumulate(weights []float64) []float64 {
	for i := 1; i < len(weights); i++ {
		weights[i] += weights[i-1]
	}
	return weights
}

func cluster() (all []*workload, weights []float64) {
	r := rand.New(rand.NewPCG(7, 7))
	add := func(namespace string, share float64, kindsOf []string, first int) {
		sum := 0.
		for i := range kindsOf {
			sum += math.Pow(float64(i+1), -.8)
		}
		for i, kind := range kindsOf {
			w := share * math.Pow(float64(i+1), -.8) / sum
			all = append(all, newWorkload(r, namespace, services[(first+i)%len(services)], kind, w))
			weights = append(weights, w)
		}
	}
	add("shop", .5, shop, 0)
	sum := 0.
	for i := range 199 {
		sum += 1 / float64(i+3)
	}
	for i := range 199 {
		var kindsOf []string
		for range 2 + r.IntN(5) {
			kindsOf = append(kindsOf, others[r.IntN(len(others))])
		}
		add(fmt.Sprintf("team-%03d", i+1), .5/float64(i+3)/sum, kindsOf, r.IntN(24))
	}
	return all, cumulate(weights)
}

// generate writes the data set of formats.go if there are texts for it.
func generate(n int, seed uint64, start int64, texts []string, k *sink) {
	r := rand.New(rand.NewPCG(seed, 1))
	var (
		b             []byte
		now           time.Time
		w             *workload
		pod, severity string
		planted, used bool
		seq           int64
		traces        [16][2]uint64 // in progress; each appears in four lines on average
	)
	put := func(s string) { b = append(b, s...) }
	num := func(v int64) { b = strconv.AppendInt(b, v, 10) }
	upTo := func(max int64) func() { return func() { num(1 + r.Int64N(max)) } }
	skewed := func(list []string) string { u := r.Float64(); return list[int(u*u*float64(len(list)))] }
	oneOf := func(list ...string) func() { return func() { put(skewed(list)) } }
	hex := func(v uint64, digits int) {
		for range digits {
			b = append(b, "0123456789abcdef"[v&15])
			v >>= 4
		}
	}
	stamp := func(layout string) func() { return func() { b = now.AppendFormat(b, layout) } }
	logNormal := func(mu, sigma float64) float64 { return math.Exp(mu + sigma*r.NormFloat64()) }
	users, things := rand.NewZipf(r, 1.05, 20, 199_999), rand.NewZipf(r, 1.05, 20, 1_999_999)
	id := func() { num(1_000_000 + int64(things.Uint64()*7919%2_000_000)) }
	podIP := func() { b = fmt.Appendf(b, "10.42.%d.%d", r.IntN(16), 2+r.IntN(60)) }
	slots := map[string]func(){
		"lvl": func() { put(severity) }, "LVL": func() { put(strings.ToUpper(severity)) }, "self": func() { put(pod) },
		"epoch":  func() { b = fmt.Appendf(b, "%d.%06d", now.Unix(), now.Nanosecond()/1000) },
		"millis": func() { num(now.UnixMilli()) },
		"iso":    stamp("2006-01-02T15:04:05.000Z"), "clock": stamp("2006-01-02 15:04:05.000"),
		"clf": stamp("02/Jan/2006:15:04:05 -0700"), "klog": stamp("0102 15:04:05.000000"),
		"trace": func() {
			if used = true; planted {
				put(needle)
				return
			}
			t := &traces[r.IntN(len(traces))]
			if t[0] == 0 || r.IntN(4) == 0 {
				*t = [2]uint64{r.Uint64(), r.Uint64()}
			}
			hex(t[0], 16)
			hex(t[1], 16)
		},
		"hex16": func() { hex(r.Uint64(), 16) },
		"uuid": func() {
			for i, digits := range []int{8, 4, 4, 4, 12} {
				if i > 0 {
					put("-")
				}
				hex(r.Uint64(), digits)
			}
		},
		"b64": func() {
			for range 22 {
				b = append(b, base62[r.IntN(62)])
			}
		},
		"n5": upTo(5), "n32": upTo(32), "n999": upTo(999), "n99999": upTo(99999), "id": id, "podip": podIP,
		"seq":   func() { seq += r.Int64N(40); num(81_000_000 + seq) },
		"ms":    func() { b = strconv.AppendFloat(b, math.Round(100*w.pace*logNormal(3.2, 1.2))/100, 'f', -1, 64) },
		"slow":  func() { b = strconv.AppendFloat(b, math.Round(100*logNormal(7, 1.1))/100, 'f', -1, 64) },
		"price": func() { b = strconv.AppendFloat(b, logNormal(3.5, 1), 'f', 2, 64) },
		"size":  func() { num(int64(logNormal(7.5, 1.4))) },
		"user":  func() { put("u"); num(100_000 + int64(users.Uint64()*7919%200_000)) },
		"email": func() { put(skewed(words)); num(int64(users.Uint64())); put("@example.com") },
		"ip": func() {
			v := users.Uint64() * 2654435761
			b = fmt.Appendf(b, "100.%d.%d.%d", 64+v>>8%64, v>>16%256, v>>24%256)
		},
		"path": func() {
			before, after, has := strings.Cut(skewed(routes), "#")
			if put(before); has {
				id()
				put(after)
			}
		},
		"skus": func() {
			for i := range 1 + r.IntN(4) {
				if i > 0 {
					put(",")
				}
				put(`"SKU-`)
				id()
				put(`"`)
			}
		},
		"frames": func() {
			for range 8 + r.IntN(20) {
				i := r.IntN(len(services))
				b = fmt.Appendf(b, `\tat com.acme.%s.Handler.%s(Handler.java:%d)\n`, services[i], words[i], 17+i*13)
			}
		},
		"err": func() {
			switch r.IntN(5) {
			case 0, 1:
				put("dial tcp ")
				podIP()
				put(":8080: connect: connection refused")
			case 2:
				put("timeout after ")
				num(100 * (1 + r.Int64N(50)))
				put(" ms")
			default:
				put(skewed([]string{"context deadline exceeded", "connection reset by peer", "unexpected EOF", "permission refused by policy"}))
			}
		},
		"method": oneOf("GET", "GET", "GET", "POST", "POST", "PUT", "DELETE"), "hit": oneOf("hit", "miss"),
		"ok": oneOf("200", "200", "200", "200", "200", "201", "204", "304"), "4xx": oneOf("404", "401", "400", "403", "429"), "5xx": oneOf("503", "500", "502"),
		"svc": oneOf(services...), "table": oneOf(tables...), "word": oneOf(words...), "agent": oneOf(agents...),
		"currency": oneOf("USD", "EUR", "GBP", "JPY"), "state": oneOf("NEW", "PAID", "PACKED", "SHIPPED", "RETURNED"),
		"Class": oneOf("Order", "Payment", "Cart", "Invoice", "Shipment", "Refund", "Coupon"),
	}
	all, weights := cluster()
	if texts != nil {
		all, weights = formatsCluster()
		maps.Copy(kinds, formatKinds)
		for name, value := range formatSlots(r, texts, func() (time.Time, *workload) { return now, w }) {
			slots[name] = func() { put(value()) }
		}
	}
	compiled, odds := map[string][][]part{}, map[string][]float64{}
	slot := regexp.MustCompile(`<([^<>]+)>`)
	for kind, templates := range kinds {
		for _, t := range templates {
			var parts []part
			literals := slot.Split(t.text, -1)
			for i, m := range slot.FindAllStringSubmatch(t.text, -1) {
				if strings.Contains(m[1], "|") {
					slots[m[1]] = oneOf(strings.Split(m[1], "|")...)
				}
				parts = append(parts, part{literals[i], slots[m[1]]})
			}
			compiled[kind] = append(compiled[kind], append(parts, part{literals[len(literals)-1], func() {}}))
			odds[kind] = append(odds[kind], t.weight)
		}
		cumulate(odds[kind])
	}
	draw := func(cumulated []float64) int {
		return sort.SearchFloat64s(cumulated, r.Float64()*cumulated[len(cumulated)-1])
	}
	left := 12
	for i := range n {
		u := (float64(i) + .05 + .9*r.Float64()) / float64(n)
		ns := start + int64(86400e9*(u+.3*math.Sin(2*math.Pi*u)/(2*math.Pi))) // busiest at noon
		now = time.Unix(0, ns).UTC()
		w = all[draw(weights)]
		replica := (now.Unix()+w.phase)/w.period*1000 + r.Int64N(int64(w.pods))
		if w.streams[replica] == nil {
			b = append(append(b[:0], w.name...), '-')
			hex(rand.New(rand.NewPCG(uint64(replica/1000), uint64(w.phase))).Uint64(), 10)
			put("-")
			hex(rand.New(rand.NewPCG(uint64(replica), uint64(w.period))).Uint64(), 5)
			w.names[replica] = string(b)
			w.streams[replica] = newStream(w.namespace, w.name, string(b), w.kind)
		}
		t := draw(odds[w.kind])
		pod, severity = w.names[replica], kinds[w.kind][t].severity
		planted, used = u > .58 && left > 0 && (left%2 == 0) == (w.namespace == "shop"), false
		b = b[:0]
		for _, p := range compiled[w.kind][t] {
			put(p.literal)
			p.slot()
		}
		if planted && used {
			left--
		}
		if texts != nil {
			severity = "" // as from a shipper that does not parse lines
		}
		k.add(w.streams[replica], ns, severity, b)
	}
}
