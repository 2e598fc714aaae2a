use super::*;
use crate::timestamp::iso_timestamp_at_start;
use proptest::prelude::*;

fn of_line(line: &[u8]) -> Option<Severity> {
    crate::read_line(line, crate::LineContext::default(), &crate::ConventionalKeys).severity
}

#[test]
fn severity_values_parse_in_every_spelling() {
    use Severity as S;
    for (texts, severity) in [
        (&["trace", "TRC", "Verbose", "[VRB]", "V", "finest", "silly"][..], S::TRACE),
        (&["debug", " DBG ", "D", "D2", "FINE", "Debug:"], S::DEBUG),
        (
            &[
                "info",
                "INF",
                "Information",
                "i",
                "notice",
                "LOG",
                "(info)",
                "auth.info",
                "LogLevel.Information",
            ],
            S::INFO,
        ),
        (&["WARN", "warning", "[Warning]", "wrn", "W", "<4>", "SEVERITY_NUMBER_WARN"], S::WARN),
        (&["error", "ERR", "eror", "E", "severe", "<3>", "<27>", "daemon.err", "ERR!"], S::ERROR),
        (&["FATAL", "critical", "ftl", "F", "emerg", "panic", "<0>", "dpanic"], S::FATAL),
        (&["NOTSET", "DEFAULT", "unspecified"], S::UNSPECIFIED),
        (&["INFO2", "INFO+1"], S::from_number(10)),
        (&["ERROR3", "SEVERITY_NUMBER_ERROR3", "ERROR+2"], S::from_number(19)),
    ] {
        for text in texts {
            assert_eq!(of_text(text), Some(severity), "{text}");
        }
    }
    assert_eq!((of_text("DEBUG-4"), of_text("Level(-3)")), (Some(S::TRACE), Some(S::DEBUG)));
    for text in
        ["", "loud", "3", "-1", "<192>", "<+3>", "<>", "no error", "error page", "--", "+", "INFO+900"]
    {
        assert_eq!(of_text(text), None, "{text}");
    }
}

#[test]
fn level_is_found_in_conventional_positions() {
    for (line, name) in [
        ("2026-03-02 04:02:21 ERROR disk is full", "error"),
        ("[2026-03-02 14:00:12 GMT] - [main] ERROR c.e.web.Agent: cycle failed:", "error"),
        ("[2026-03-02 16:20:13 GMT] - [main] INFO  c.e.web.Agent: all services are up", "info"),
        ("2026-03-02 04:02:21.373  WARN 1 --- [           main] c.e.App : Started", "warn"),
        (
            "\x1b[2m2026-03-02 04:02:22.447\x1b[0;39m \x1b[32m INFO\x1b[0;39m \
             \x1b[36mc.e.UserLookup\x1b[0;39m loaded user 17",
            "info",
        ),
        ("2026-03-02T04:02:24.373Z\t\x1b[1;31mERROR\x1b[0m\tserver/db.go:77\tquery failed", "error"),
        ("2026-03-02T04:02:24.373Z\tinfo\tserver/db.go:77\tquery failed", "info"),
        ("2026-03-02 09:15:00 -03 [4711] app@orders ERROR:  deadlock detected", "error"),
        ("2026-03-02 09:15:00 CET [4711]: db=shop,user=app,client=[local] LOG:  duration: 5 ms", "info"),
        (
            "2026-03-02 09:15:00.373 CET [4711] WARNING C-0x7f: shop/app@10.0.0.7:5432 pooler error: timeout",
            "warn",
        ),
        ("2026-03-02 09:15:05 PM ERROR backup failed", "error"),
        ("2026/03/02 04:02:21 [error] 7#7: *1 open() failed", "error"),
        ("[Mon Mar 02 04:02:21.373461 2026] [core:error] [pid 7:tid 8] AH00126: Invalid URI", "error"),
        (
            "2026-03-02T04:02:21.373461Z 0 [Warning] [MY-010068] [Server] CA certificate is self signed.",
            "warn",
        ),
        ("2026-03-02 04:02:21,373 - shop.orders - ERROR - no answer", "error"),
        ("2026-03-02 04:02:21,373 django.request ERROR Internal Server Error: /", "error"),
        ("2026-03-02 04:02:21.3734|ERROR|Shop.Mailer|refused", "error"),
        ("2026-03-02 04:02:21, Info                  CBS    Starting", "info"),
        ("2026.03.02 04:02:21.373461 [ 17 ] {} <Error> Application: refused", "error"),
        ("[2026-03-02 04:02:21,373: ERROR/MainProcess] refused", "error"),
        ("[04:02:21] [Server thread/WARN]: Can't keep up!", "warn"),
        ("[2026-03-02T04:02:21,373][WARN ][o.e.n.Node] [node] slow", "warn"),
        ("[2026-03-02 04:02:21.373][1][critical][main] [source/server.cc:7] refused", "fatal"),
        ("I0302 04:02:21.373461       1 clientconn.go:948] switching balancer", "info"),
        ("E0302 04:02:23.373461       1 leaderelection.go:330] error retrieving resource lock", "error"),
        ("W20260302 04:02:23.373461 1 x.cc:7] slow", "warn"),
        ("2026-03-02T04:02:21.373+0000 E NETWORK  [listener] refused", "error"),
        ("03-02 04:02:21.373  1234  5678 W Zygote  : slow", "warn"),
        ("E/ActivityManager( 1234): refused", "error"),
        ("2026-03-02 04:02:21.373461 W | etcdserver: slow", "warn"),
        ("2026-03-02 04:02:21.373461: E tensorflow/core/x.cc:7] refused", "error"),
        ("E, [2026-03-02T04:02:21.373461 #7] ERROR -- : refused", "error"),
        ("[W 2026-03-02 04:02:21.373 ServerApp] slow", "warn"),
        ("4711:M 02 Mar 2026 04:02:21.373 # slow", "warn"),
        ("4711:M 02 Mar 2026 04:02:21.373 * ready", "info"),
        ("<3>refused", "error"),
        ("<165>1 2026-03-02T04:02:21.003Z host app - ID47 - text", "info"),
        ("Mar  2 04:02:21 web-1 app[17]: ERROR refused", "error"),
        ("Mar  2 04:02:21 localhost app: error: refused", "error"),
        ("ERROR: relation \"x\" does not exist", "error"),
        ("error: cannot find value", "error"),
        ("error[E0425]: cannot find value", "error"),
        ("Error: Cannot find module 'x'", "error"),
        ("WARNING:root:slow", "warn"),
        ("INFO:     127.0.0.1:1234 - \"GET / HTTP/1.1\" 200 OK", "info"),
        ("INFO[0000] ready", "info"),
        ("fail: Microsoft.Hosting.Lifetime[14]", "error"),
        ("panic: runtime error: invalid memory address", "fatal"),
        ("npm ERR! code ENOENT", "error"),
        ("=ERROR REPORT==== 2-Mar-2026::04:02:21 ===", "error"),
        ("2026-03-02 04:02:21.373 [config] ERROR no kettle", "error"),
        ("2026-03-02 04:02:21.373 [HTTP] [worker-1] WARN: slow", "warn"),
        ("[2026-03-02 04:02:21.373] [system] [error] no kettle", "error"),
        ("2026-03-02 04:02:21,373 - notice - WARNING - no milk", "warn"),
        ("2026-03-02 04:02:21,373 [trace] ERROR no collector", "error"),
        ("2026-03-02 04:02:21 trace INFO flushed", "info"),
        ("2026-03-02 04:02:21 [trace] got ERROR", "trace"),
        ("2026-03-02 04:02:21 [TRACE] ERROR count is 0", "trace"),
        ("[2026-03-02 04:02:21.373][1][trace][http] [source/codec.cc:7] parsed", "trace"),
        ("2026-03-02T04:02:21.373461Z 0 [System] [MY-010116] [Server] Error log is open", "info"),
        ("2026-03-02T04:02:21Z [ warning] [kettle] no water", "warn"),
        ("[2026/03/02 04:02:21] [ info] [engine] started", "info"),
        ("[2026-03-02 04:02:21][  error  ] no water", "error"),
        (r#"{"@t":"2026-03-02T04:02:21Z","@mt":"Poured {Cups}","Cups":2}"#, "info"),
        (r#"{"@m":"Spilled","@l":"Error","@t":"2026-03-02T04:02:21Z"}"#, "error"),
        ("[info] Error: 0", "info"),
        ("INFO Error count is 0", "info"),
        ("04:02:21.373 [main] DEBUG c.e.App - ERROR is no level here", "debug"),
    ] {
        assert_eq!(of_line(line.as_bytes()).map(Severity::name), Some(name), "{line}");
    }
}

#[test]
fn message_words_are_not_levels() {
    for line in [
        "",
        "no error found",
        "2026-03-02 04:02:21 no error found",
        "2026-03-02 04:02:21 error in line 7",
        "2026-03-02 04:02:21 Received an ERROR from upstream",
        "all checks passed without any ERROR",
        "I am here",
        "I don't know",
        "I/O is slow",
        "C/C++ compiler found",
        "Copyright (C) 2026",
        "warning signs were ignored",
        "log file opened",
        "http: TLS handshake failed",
        "\tat com.example.Error.raise(Error.java:17)",
        "java.lang.Error: boom",
        "Caused by: java.lang.Error",
        "TypeError: x is not a function",
        "192.0.2.7 - - [02/Mar/2026:04:02:21 +0000] \"GET /error HTTP/1.1\" 500 5",
        "GET /ERROR",
        "{\"state\": \"ERROR\"}",
        "status=ERROR",
        "E0302",
        "2026-03-02T04:02:21Z node-1 keygen[7]: |   E + .oB       |",
        "|      . o      .E|",
        "|        E        |",
        "[ error in line 7 ]",
        r#"{"@t":"2026-03-02T04:02:21Z","@mt":"Poured","@l":"Loud"}"#,
        r#"{"@t":"2026-03-02T04:02:21Z","msg":"poured"}"#,
    ] {
        assert_eq!(of_line(line.as_bytes()), None, "{line}");
    }
}

#[test]
fn common_level_fast_path_matches_general_parser() {
    for word in ["INFO", "info", "DEBUG", "debug", "WARN", "warn", "ERROR", "error"] {
        assert_eq!(usual(word.as_bytes()), Severity::of_word(word), "{word}");
    }
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(
        bytes in proptest::collection::vec(any::<u8>(), 0..300),
        text in "[\\[<{(]?[A-Z]?[0-9]{0,8}[]:>/|, +-]{0,3}(ERROR|info|E|I|W1|\u{1b}\\[31m)?[]:>/|, !-]{0,3}[a-z\u{e9} ]{0,9}",
    ) {
        let _ = (
            of_line(&bytes),
            of_line(text.as_bytes()),
            of_text(&text),
            of_text(&String::from_utf8_lossy(&bytes)),
        );
    }

    #[test]
    fn level_after_timestamp_matches_whole_line_detection(
        date in "2026[-/]03[-/]02[T _]04:02:21",
        end in "|Z|[.,][0-9]{1,9}Z?|[+]01:00| PM| utc| [+]0100 CET|\\[Asia/E\\]|[.]1{230,240}",
        rest in "[ |:\t]?((INFO|info|WARN|ERROR|Error|E|T|LOG|a|The|[0-9]|-|\\[[a-z]{1,2}|[A-Z]\\])[ :|/\t]{1,2}){0,18}",
    ) {
        let line = format!("{date}{end}{rest}");
        if let Some((_, time_bytes)) = iso_timestamp_at_start(line.as_bytes(), None) {
            let expected = of_plain(line.as_bytes(), None);
            prop_assert_eq!(of_plain(line.as_bytes(), Some(time_bytes)), expected, "{}", line);
            let at_once = behind_time(line.as_bytes(), time_bytes);
            prop_assert!(at_once.is_none() || at_once == expected, "{}", line);
        }
    }

    #[test]
    fn level_after_timestamp_is_found_for_any_message(
        level in proptest::sample::select(&[("TRACE", 1), ("DEBUG", 5), ("INFO", 9), ("WARN", 13),
            ("ERROR", 17), ("FATAL", 21)][..]),
        form in 0usize..6,
        message in "[ -~]{0,40}",
    ) {
        let (name, number) = level;
        let line = match form {
            0 => format!("2026-03-02T04:02:21Z {name} {message}"),
            1 => format!("2026-03-02 04:02:21,373 [main] {name} {message}"),
            2 => format!("[{name}] {message}"),
            3 => format!("Mar  2 04:02:21 web-1 app[17]: {name}: {message}"),
            4 => format!("2026/03/02 04:02:21 [{}] {message}", name.to_lowercase()),
            _ => format!("2026-03-02 04:02:21 \u{1b}[31m{name}\u{1b}[0m {message}"),
        };
        prop_assert_eq!(of_line(line.as_bytes()), Some(Severity::from_number(number)), "{}", line);
    }
}
