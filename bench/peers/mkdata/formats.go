package main

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	appHead = `{"time":"<nano>","level":"<lvl>","logger":"<noun>.<handler|service|repository|client|consumer>","service":{"name":"<name>","version":"<2.14.1|2.14.0|2.13.7>","region":"<region>","environment":"production"},"host":{"name":"<self>","arch":"amd64"},"process":{"pid":1,"runtime":"OpenJDK 21.0.4","thread":"<http|grpc|scheduler>-worker"},"sampled":<false|true>,"trace_id":"<trace>","request_id":"<request>","tenant":"<tenant>",`
	appUser = `"user":{"id":"<user>","plan":"<free|starter|team|business|enterprise|trial>","roles":[<roles>]}`
	appHTTP = `"http":{"method":"<method>","route":"/v2/<noun>/:id","status":`
	access  = `{"start_time":"<iso>","method":"<method>","path":"<url>","protocol":"<HTTP/2|HTTP/1.1>","authority":"<svc>.example.com","client_ip":"<ip>","user_agent":"<agent>","request_id":"<request>","upstream_cluster":"outbound|8080||<svc>.svc.cluster.local","upstream_host":"<podip>:8080","downstream_local_address":"10.42.0.<n5>:8443","route_name":"<default|canary|legacy>","response_code_details":"via_upstream","connection_termination_details":null,"tls_version":"<TLSv1.3|TLSv1.2>","tls_cipher":"<TLS_AES_128_GCM_SHA256|TLS_AES_256_GCM_SHA384>","upstream_transport_failure_reason":null,"bytes_received":<0|0|0|128|512>,"bytes_sent":<size>,"response_code":`
	sidecar = ` "<ip>" "<agent>" "<request>" "<name>:8080" "<podip>:8080" inbound|8080|| 127.0.0.6:<port> <podip>:8080 <podip>:<port> outbound_.8080_._.<name>.svc.cluster.local default`
	ruby    = `, [<micro> #<pid>] <LVL> -- : [<request>] `
	audit   = `{"kind":"Event","apiVersion":"audit.k8s.io/v1","level":"Metadata","auditID":"<uuid>","stage":"ResponseComplete","requestURI":"/api/v1/namespaces/<svc>/<resource>?resourceVersion=<seq>\u0026timeout=<n32>s","verb":"<get|list|watch|update|patch|create|delete>","user":{"username":"system:serviceaccount:<svc>:<default|controller|operator>","groups":["system:<serviceaccounts|nodes|masters|monitoring>","team:<noun>","system:authenticated"],"extra":{"authentication.kubernetes.io/node-name":["ip-10-0-1-<n32>.ec2.internal"],"authentication.kubernetes.io/pod-name":["<svc>-controller-manager-<n5>"]}},"sourceIPs":["<podip>"],"userAgent":"<kubelet|kube-controller-manager|kubectl|argocd|helm>/v1.33.<n5> (linux/amd64) kubernetes/8adc0f0","objectRef":{"resource":"<resource>","namespace":"<svc>","name":"<noun>-<word>","apiVersion":"v1"},"requestReceivedTimestamp":"<micro>Z","stageTimestamp":"<later>Z","responseStatus":{"metadata":{},"code":`
	worker  = `ts=<nano> level=<lvl> caller=<noun>.go:<n32> tenant=<tenant> `
	logback = `<clock> <LVL> 1 --- [<nio-8080-exec|scheduling|kafka-listener>-<n32>] com.acme.<name>.<Noun>Service : `
)

// The keys are also the container names.
var formatKinds = map[string][]template{
	"app": {
		{"info", 36, appHead + `"msg":"request handled",` + appHTTP + `<ok>},"duration_ms":<ms>,"client_ip":"<ip>",` + appUser + `}`},
		{"warn", 3, appHead + `"msg":"request rejected",` + appHTTP + `<4xx>},"duration_ms":<ms>,"client_ip":"<ip>",` + appUser + `}`},
		{"error", 2, appHead + `"msg":"request failed: <err>",` + appHTTP + `<5xx>},"duration_ms":<slow>,"error":{"type":"<exception>","stack":"<frames>"}}`},
		{"info", 14, appHead + `"msg":"order <placed|priced|packed|shipped>","event_id":"<ulid>","order":{"currency":"<currency>","items":[<items>]},` + appUser + `}`},
		{"info", 8, appHead + `"msg":"charge <authorized|captured|declined>","charge":"<charge>","amount":<price>,"card":{"brand":"<visa|mastercard|amex>","country":"<US|DE|GB|FR|JP|BR>"}}`},
		{"info", 8, appHead + `"msg":"webhook delivered","event_id":"<ulid>","payload":"{\"type\":\"<noun>.<verb>\",\"attempt\":<n5>,\"data\":{\"id\":<id>,\"city\":\"<Boston|M\\u00fcnchen|São Paulo|東京>\",\"note\":\"<word> \\\"<word>\\\"\"}}"}`},
		{"debug", 9, appHead + `"msg":"statement executed","db":{"statement":"SELECT \"id\", \"<noun>_id\"\nFROM \"<table>\"\nWHERE \"state\" = $1","args":["<state>",<id>],"rows":<n32>}}`},
		{"info", 20, appHead + `"msg":"<message>","<noun>_id":<id>,"flags":["<word>-<noun>","<beta|stable>"]}`},
	},
	"gateway": {
		{"", 92, access + `<ok>,"response_flags":"-","duration_ms":<ms>}`},
		{"", 6, access + `<4xx>,"response_flags":"<-|NR|RL>","duration_ms":<ms>}`},
		{"", 2, access + `<5xx>,"response_flags":"<UF|UC|UT|URX>","duration_ms":<slow>}`},
	},
	"istio-proxy": {
		{"", 94, `[<iso>] "<method> <url> HTTP/1.1" <ok> - via_upstream - "-" 0 <size> <wholeMs> <n32>` + sidecar},
		{"", 4, `[<iso>] "<method> <url> HTTP/1.1" <4xx> - via_upstream - "-" 0 <n999> <wholeMs> <n32>` + sidecar},
		{"", 2, `[<iso>] "<method> <url> HTTP/1.1" <5xx> UC upstream_reset_before_response_started{connection_termination} - "-" 0 95 <wholeMs> -` + sidecar},
	},
	"rails": {
		{"info", 18, `I` + ruby + `Started <method> "<url>" for <ip> at <clock> +0000`},
		{"info", 18, `I` + ruby + `Processing by <Noun>Controller#<show|index|create|update|destroy> as <HTML|JSON|TURBO_STREAM|PDF|XML|CSV>`},
		{"info", 10, `I` + ruby + `  Parameters: {"authenticity_token"=>"[FILTERED]", "<noun>"=>{"id"=>"<id>", "name"=>"<word>", "email"=>"<email>"}, "charge"=>"<charge>"}`},
		{"debug", 24, `D` + ruby + `  <Noun> Load (<ms>ms)  SELECT * FROM "<table>" WHERE "deleted_at" IS NULL AND "id" = $1 ORDER BY "created_at" DESC LIMIT $2  [["id", <id>], ["LIMIT", 1]]`},
		{"info", 18, `I` + ruby + `Completed <200 OK|200 OK|302 Found|404 Not Found> in <wholeMs>ms (Views: <ms>ms | ActiveRecord: <ms>ms | Allocations: <size>)`},
		{"info", 9, `I` + ruby + `[ActiveJob] [<Noun>Job] [<uuid>] <message>`},
		{"error", 2, `E` + ruby + `<Faraday::ConnectionFailed|Net::ReadTimeout|PG::ConnectionBad> (<err>):<rubyTrace>`},
	},
	"apiserver": {
		{"", 96, audit + `<200|200|200|201|404|409>},"annotations":{"authorization.k8s.io/decision":"allow","authorization.k8s.io/reason":"RBAC: allowed by ClusterRoleBinding \"<svc>\" of ClusterRole \"<view|edit|admin>\""}}`},
		{"", 4, audit + `403,"status":"Failure","reason":"Forbidden"},"annotations":{"authorization.k8s.io/decision":"forbid","authorization.k8s.io/reason":""}}`},
	},
	"worker": {
		{"info", 50, worker + `msg="job finished" job_id=<ulid> queue=<table> attempt=<n5> elapsed_ms=<ms> request_id=<request>`},
		{"info", 30, worker + `msg="<message>" block=<ulid> region=<region> size=<size>B`},
		{"info", 14, worker + `msg="payout scheduled" charge=<charge> amount=<price> currency=<currency> idempotency_key=<b64>`},
		{"error", 6, worker + `msg="job failed" job_id=<ulid> queue=<table> attempt=<n5> elapsed_ms=<slow> err="Post \"http://<svc>/v2/<noun>\": <err>"`},
	},
	"jvm": {
		{"info", 75, logback + `<message> [traceId=<trace>, tenant=<tenant>]`},
		{"warn", 10, logback + `Retry <n5> of call to <svc>: <err>`},
		{"error", 15, logback + "Failed to process <noun> <id>\njava.lang.<exception>: <message><javaTrace>\nCaused by: java.io.IOException: <err><javaTrace>\n\t... <n32> more"},
	},
	"legacy": {{"", 1, `<text>`}},
}

var (
	nouns = strings.Fields("account order invoice basket product customer session shipment coupon refund address review subscription warehouse supplier voucher receipt contract document comment message ticket report schedule booking device license project channel campaign budget asset policy quota token profile catalog bundle payout dispute")
	verbs = strings.Fields("created updated loaded validated queued published archived merged skipped expired renewed locked released imported approved cancelled restored indexed assigned verified")
)

// formatsCluster has 60 namespaces in seven families. The first of a family is its largest.
func formatsCluster() (all []*workload, weights []float64) {
	r := rand.New(rand.NewPCG(8, 8))
	for _, family := range []struct {
		name            string
		namespaces      int
		share, sidecars float64
		kinds           string
	}{
		{"apps", 20, .27, .25, "app app app app"},
		{"edge", 2, .11, 0, "gateway gateway"},
		{"web", 10, .19, .25, "rails rails rails"},
		{"infra", 12, .22, 0, "jvm klog nginx postgres python"},
		{"audit", 1, .05, 0, "apiserver"},
		{"jobs", 7, .05, 0, "worker worker worker"},
		{"legacy", 8, .11, 0, "legacy legacy legacy"},
	} {
		kindsOf := strings.Fields(family.kinds)
		for i, namespaceShare := range zipfShares(family.namespaces) {
			for j, workloadShare := range zipfShares(len(kindsOf)) {
				share := family.share * namespaceShare * workloadShare
				w := newWorkload(r, fmt.Sprintf("%s-%02d", family.name, i+1), services[(3*i+j)%len(services)], kindsOf[j], share)
				all, weights = append(all, w), append(weights, share*(1-family.sidecars))
				if family.sidecars > 0 {
					proxy := *w
					proxy.kind, proxy.streams = "istio-proxy", map[int64]*stream{}
					all, weights = append(all, &proxy), append(weights, share*family.sidecars)
				}
			}
		}
	}
	return all, cumulate(weights)
}

func zipfShares(n int) []float64 {
	shares, sum := make([]float64, n), 0.
	for i := range n {
		sum += 1 / float64(i+1)
	}
	for i := range n {
		shares[i] = 1 / float64(i+1) / sum
	}
	return shares
}

// freeText returns the bodies that are not JSON, grouped by their source.
func freeText(path string) (texts []string) {
	bySource := map[string][]string{}
	for _, row := range readRows(path) {
		if body := strings.TrimSpace(row.Body); body != "" && body[0] != '{' {
			bySource[row.Namespace] = append(bySource[row.Namespace], body)
		}
	}
	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		texts = append(texts, bySource[source]...)
	}
	return texts
}

// formatSlots returns the additional slots. `line` returns the time and the workload of the current line.
func formatSlots(r *rand.Rand, texts []string, line func() (time.Time, *workload)) map[string]func() string {
	now := func() time.Time { t, _ := line(); return t }
	source := func() *workload { _, w := line(); return w }
	rank := func(n int) int { return int(math.Pow(float64(n+1), r.Float64())) - 1 } // Zipf, exponent 1
	pick := func(list ...string) string { return list[rank(len(list))] }
	title := func(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
	random := func(alphabet string, n int) string {
		id := make([]byte, n)
		for i := range id {
			id[i] = alphabet[r.IntN(len(alphabet))]
		}
		return string(id)
	}
	// An id appears in `lines` nearby lines of a namespace on average, and sometimes in a second namespace.
	recurring := func(lines int, create func() string) func() string {
		open, latest := map[string]string{}, ""
		return func() string {
			key := source().namespace + random("abc", 1)
			if open[key] == "" || r.IntN(lines) == 0 {
				if latest == "" || r.IntN(4) > 0 {
					latest = create()
				}
				open[key] = latest
			}
			return open[key]
		}
	}
	list := func(item func() string) func() string {
		return func() string {
			items := make([]string, 1+rank(5))
			for i := range items {
				items[i] = item()
			}
			return strings.Join(items, ",")
		}
	}
	// A workload has `n` call sites. The generator of one always yields the same text.
	site := func(n int) *rand.Rand { return rand.New(rand.NewPCG(uint64(source().phase), uint64(rank(n)))) }
	of := func(s *rand.Rand, list ...string) string { return list[s.IntN(len(list))] }
	stack := func(frame string) func() string {
		return func() (text string) {
			s := site(40)
			for range 6 + s.IntN(20) {
				noun := of(s, nouns...)
				text += fmt.Sprintf(frame, noun, title(noun), of(s, verbs...), 10+s.IntN(400))
			}
			return text
		}
	}
	const micro, hex, crockford = "2006-01-02T15:04:05.000000", "0123456789abcdef", "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	read := map[*workload]int{}
	return map[string]func() string{
		// The application reads the clock shortly before the container runtime does.
		"nano":    func() string { return now().Add(-time.Duration(r.IntN(200_000))).Format(time.RFC3339Nano) },
		"micro":   func() string { return now().Add(-time.Duration(r.IntN(200_000))).Format(micro) },
		"later":   func() string { return now().Add(time.Duration(rank(50_000)) * time.Microsecond).Format(micro) },
		"name":    func() string { return source().name },
		"pid":     func() string { return fmt.Sprint(7 + source().phase%90 + 4*r.Int64N(4)) },
		"port":    func() string { return fmt.Sprint(32768 + rank(28000)*7919%28000) },
		"wholeMs": func() string { return fmt.Sprint(int(math.Exp(3.5 + 1.2*r.NormFloat64()))) },
		"noun":    func() string { return pick(nouns...) },
		"Noun":    func() string { return title(pick(nouns...)) },
		"verb":    func() string { return pick(verbs...) },
		"region":  func() string { return []string{"us-east-1", "eu-west-1", "ap-south-1"}[source().phase%3] },
		"tenant":  func() string { return fmt.Sprint("org-", 1000+rank(2000)) },
		"resource": func() string {
			return pick("leases", "pods", "configmaps", "endpoints", "secrets", "events", "services", "nodes")
		},
		"exception": func() string {
			return pick("IllegalState", "NullPointer", "IllegalArgument", "ClassCast", "NumberFormat", "UnsupportedOperation") + "Exception"
		},
		"url": func() string {
			path := "/v2/" + pick(nouns...)
			return pick(fmt.Sprint(path, "/", 10_000+rank(500_000)*7919%500_000), path, fmt.Sprint(path, "?q=", pick(words...), "&page=", 1+rank(20)))
		},
		"roles": list(func() string {
			return `"` + pick("member", "viewer", "editor", "billing", "support", "admin", "owner") + `"`
		}),
		"items": list(func() string {
			item := rank(20_000)
			return fmt.Sprintf(`{"sku":"SKU-%d","name":"%s","quantity":%d,"price":%d.99}`, 10_000+item, words[item%len(words)], 1+rank(5), item*31%200)
		}),
		"request": recurring(3, func() string {
			return random(hex, 8) + "-" + random(hex, 4) + "-4" + random(hex, 3) + "-" + random("89ab", 1) + random(hex, 3) + "-" + random(hex, 12)
		}),
		"charge": recurring(2, func() string { return "ch_" + random(base62, 24) }),
		"ulid": recurring(2, func() string {
			var id []byte
			for shift := 45; shift >= 0; shift -= 5 {
				id = append(id, crockford[now().UnixMilli()>>shift&31])
			}
			return string(id) + random(crockford, 16)
		}),
		"message": func() string {
			s := site(300)
			detail := of(s, "", "", fmt.Sprint(" ", rank(100_000)), fmt.Sprint(" in ", rank(900), "ms"), " '"+pick(words...)+"'")
			return of(s, nouns...) + " " + of(s, verbs...) + of(s, " for ", " without ", " from cached ", " after a change of ") + of(s, nouns...) + detail
		},
		"javaTrace": stack("\n\tat com.acme.%[1]s.%[2]sService.%[3]s(%[2]sService.java:%[4]d)"),
		"rubyTrace": stack("\napp/models/%[1]s.rb:%[4]d:in '%[2]s#%[3]s'"),
		// Each workload replays the text from its own offset.
		"text": func() string {
			w := source()
			read[w]++
			return texts[(int(w.phase)+read[w])%len(texts)]
		},
	}
}
