//! Compares output and errors with recorded ones of Go.

use proptest::prelude::*;

use super::*;

const FIELDS: &[(&str, &[u8])] = &[
    ("a", b"Foo"),
    ("b", b"3"),
    ("bad", b"a\xff\xfeb"),
    ("dur", b"1m30s"),
    ("empty", b""),
    ("j", br#"{"k":[1,2,{"z":null}],"s":"x","f":1.5,"big":123456789,"t":true}"#),
    ("msg", b"HTTP request completed"),
    ("neg", b"-2.5"),
    ("nl", b"l1\nl2\n"),
    ("num", b"45.91"),
    ("odd-name", b"o"),
    ("path", b"/api/v1/orders"),
    ("size", b"3MB"),
    ("status", b"204"),
    ("u", "na\u{ef}ve \u{43a}\u{43b}\u{44e}\u{447} \u{1f680}".as_bytes()),
];

fn run(text: &str) -> Result<String, String> {
    let template = Template::parse("line", text, plain_regex).map_err(|error| format!("parse: {error}"))?;
    let get = |name: &str| FIELDS.iter().find(|(known, _)| *known == name).map(|(_, value)| *value);
    let all = || FIELDS.to_vec();
    let input = Input {
        get: &get,
        all: &all,
        line: b"a=Foo b=3",
        timestamp: 1_790_813_221_627_996_123,
        now: 86_400_000_000_000,
        is_stopped: &|| false,
    };
    let mut out = Vec::new();
    template.execute(&input, &mut out).map_err(|error| format!("exec: {error}"))?;
    Ok(String::from_utf8_lossy(&out).into_owned())
}

#[test]
fn output_matches_go() {
    for (text, want) in OUTPUTS {
        assert_eq!(run(text).as_deref(), Ok(*want), "{text}");
    }
}

#[test]
fn execution_errors_match_go() {
    for (text, want) in EXEC_ERRORS {
        assert_eq!(run(text), Err(format!("exec: {want}")), "{text}");
    }
}

#[test]
fn parse_errors_match_go() {
    for (text, want) in PARSE_ERRORS {
        assert_eq!(run(text), Err(format!("parse: {want}")), "{text}");
    }
}

#[test]
fn now_comes_from_the_input() {
    assert_eq!(run(r#"{{ now | date "2006-01-02" }} {{ date "15:04" "x" }}"#).unwrap(), "1970-01-02 00:00");
}

#[test]
fn single_fields_are_recognized() {
    for (text, want) in [
        ("{{.a}}", Some("a")),
        ("{{ .a }}", Some("a")),
        ("{{.a}} ", None),
        ("{{.a.b}}", None),
        ("{{.a | lower}}", None),
        ("{{$x := .a}}", None),
        ("{{__line__}}", None),
    ] {
        let template = Template::parse("line", text, plain_regex).unwrap();
        assert_eq!(template.single_field(), want, "{text}");
    }
}

#[test]
fn used_input_is_reported() {
    for (text, fields, all_fields, line) in [
        ("x", &[][..], false, false),
        ("{{.b}}{{.a}}{{.b}}", &["a", "b"], false, false),
        ("{{ __line__ | replace .x \"y\" }}", &["x"], false, true),
        ("{{if .a}}{{$.c}}{{else if (eq .d \"x\")}}{{end}}", &["a", "c", "d"], false, false),
        ("{{with .a}}{{.}}{{.b}}{{end}}", &["a"], false, false),
        ("{{index . \"x\"}}", &[], true, false),
        ("{{range $k, $v := .}}{{$k}}{{end}}", &[], true, false),
        ("{{$}}", &[], true, false),
        ("{{define \"t\"}}{{.q}}{{end}}{{template \"t\" .}}", &["q"], true, false),
        ("{{(fromJson .j).k}}", &["j"], false, false),
    ] {
        let uses = Template::parse("line", text, plain_regex).unwrap().input_usage();
        assert_eq!(uses.fields, fields, "{text}");
        assert_eq!((uses.all_fields, uses.line), (all_fields, line), "{text}");
    }
}

#[test]
fn long_executions_fail() {
    for (text, want) in [
        (r#"{{range 1000000000}}{{end}}"#, "template takes too many steps"),
        (r#"{{repeat 100000000 "x"}}"#, "text is too long"),
        (r#"{{$x := "ab"}}{{range 40}}{{$x = print $x $x}}{{end}}"#, "text is too long"),
        (r#"{{printf "%999999d%999999d%999999d%999999d%999999d" 1 2 3 4 5}}"#, "text is too long"),
        (r#"{{range 100}}{{printf "%099999d" .}}{{end}}"#, "text is too long"),
        (r#"{{alignLeft 5000000 "x"}}"#, "text is too long"),
        (r#"{{indent 5000000 "x"}}"#, "text is too long"),
        (r#"{{$x := repeat 4000000 "x"}}{{range 100}}{{contains "y" $x}}{{end}}"#, "too many steps"),
        (r#"{{$x := repeat 2000 "ab"}}{{replace "a" $x $x}}"#, "text is too long"),
        (r#"{{range 1000}}{{count (print "x" .) "x"}}{{end}}"#, "too many steps"),
        (r#"{{repeat 4000000 ""}}{{repeat 2100000 "ab"}}"#, "text is too long"),
        (r#"{{define "t"}}{{template "t"}}{{end}}{{template "t"}}"#, "exceeded maximum template depth"),
    ] {
        let error = run(text).unwrap_err();
        assert!(error.contains(want), "{text}: {error}");
    }
}

#[test]
fn regexes_pay_for_their_work() {
    for (text, want) in [
        (r#"{{count (repeat 20000 ".") "x"}}"#, "regex is longer than"),
        (r#"{{count "(?:[ab]?){999}c" (repeat 4000000 "x")}}"#, "too many steps"),
        (r#"{{count "a" (repeat 4000000 "a")}}"#, "too many steps"),
        // Fewer matches than steps: only the rest of the text after each match exceeds the limit.
        (r#"{{count "a" (repeat 300000 "a")}}"#, "too many steps"),
        (r#"{{regexReplaceAll (repeat 50 "()") "a" (repeat 1000000 "$x")}}"#, "too many steps"),
    ] {
        let error = run(text).unwrap_err();
        assert!(error.contains(want), "{text}: {error}");
    }
    let long_line = r#"{{regexReplaceAll "([a-z]+) " (repeat 32000 "letters ") "$1," | len}}"#;
    assert_eq!(run(long_line).as_deref(), Ok("256000"));
}

/// Each of these took hours, took terabytes, or panicked.
#[test]
fn functions_are_linear() {
    for (text, want) in [
        (r#"{{trimAll (print (repeat 500000 "b") "a") (repeat 500000 "a") | len}}"#, "0"),
        (r#"{{printf (repeat 200000 "%[d") | len}}"#, "2600000"),
        (r#"{{printf (repeat 10000 "%.999999[1]g") 1.5 | len}}"#, "30000"),
        (r#"{{printf "%.999999f" 1.5 | len}}"#, "65002"),
        (r#"{{(toDate "MST" (print "GMT+" (repeat 9999 "0") "1")).Format (repeat 9 "MST ") | len}}"#, "36"),
    ] {
        assert_eq!(run(text).as_deref(), Ok(want), "{text}");
    }
}

#[test]
fn copies_of_elements_and_lists_of_fields_are_paid_for() {
    let list = r#"{{$a := fromJson (print `["` (repeat 1000000 "x") `"]`)}}"#;
    for text in [
        format!("{list}{{{{range 100}}}}{{{{$b := slice $a 0}}}}{{{{end}}}}"),
        format!("{list}{{{{range 100}}}}{{{{$b := index $a 0 0}}}}{{{{end}}}}"),
        "{{range 100000}}{{if $}}{{end}}{{end}}".to_owned(),
    ] {
        let error = run(&text).unwrap_err();
        assert!(error.contains("too many steps"), "{text}: {error}");
    }
}

/// Each of these templates used gigabytes, because every variable and every value of the context is a
/// copy.
#[test]
fn memory_is_bounded() {
    let variables: String = (0..1000).map(|n| format!("{{{{$v{n} := $x}}}}")).collect();
    let nested = format!("{}{}", "{{with $x}}".repeat(100), "{{end}}".repeat(100));
    let lists = r#"{{$a := fromJson (print "[" (repeat 1900000 "1,") "1]")}}"#;
    for text in [
        format!(r#"{{{{$x := repeat 4000000 "x"}}}}{variables}"#),
        format!(r#"{{{{$x := repeat 4000000 "x"}}}}{nested}"#),
        lists.to_owned(),
    ] {
        let error = run(&text).unwrap_err();
        assert!(error.contains("template takes too many steps"), "{error}");
    }
}

#[test]
fn a_stopped_execution_ends_soon() {
    let template = Template::parse("line", "{{range 900000}}{{end}}", plain_regex).unwrap();
    for looks in [0, 1, 5] {
        let asked = std::cell::Cell::new(0);
        let is_stopped = || asked.replace(asked.get() + 1) == looks;
        let input = Input {
            get: &|_| None,
            all: &Vec::new,
            line: b"",
            timestamp: 0,
            now: 0,
            is_stopped: &is_stopped,
        };
        let error = template.execute(&input, &mut Vec::new()).unwrap_err();
        assert!(error.to_string().ends_with("nobody waits for the output"), "{error}");
        assert_eq!(asked.get(), looks + 1);
    }
}

#[test]
fn deep_nesting_fails() {
    let parentheses = |depth: usize| format!("{{{{{}.a{}}}}}", "(".repeat(depth), ")".repeat(depth));
    let bodies = |depth: usize| format!("{}x{}", "{{if .a}}".repeat(depth), "{{end}}".repeat(depth));
    let chain = |depth: usize| format!("{{{{if .no}}}}{}x{{{{end}}}}", "{{else if .a}}".repeat(depth));
    assert_eq!(run(&parentheses(199)).unwrap(), "Foo");
    assert_eq!(run(&bodies(199)).unwrap(), "x");
    assert!(run(&chain(199)).is_ok());
    for text in [parentheses(201), bodies(201), chain(201), parentheses(100_000), bodies(100_000)] {
        assert!(run(&text).unwrap_err().contains("max expression depth exceeded"));
    }
}

/// Pseudorandom numbers with a fixed seed.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 % bound.max(1) as u64) as usize
    }
}

#[test]
fn mutated_templates_do_not_panic() {
    let corpus: Vec<&[u8]> =
        OUTPUTS.iter().chain(EXEC_ERRORS).chain(PARSE_ERRORS).map(|(text, _)| text.as_bytes()).collect();
    let mut random = Random(0x9E37_79B9_7F4A_7C15);
    for _ in 0..20_000 {
        let mut bytes = corpus[random.below(corpus.len())].to_vec();
        for _ in 0..=random.below(4) {
            let at = random.below(bytes.len() + 1);
            match random.below(4) {
                0 => bytes.insert(at, random.below(256) as u8),
                1 => bytes.truncate(at),
                2 => {
                    let other = corpus[random.below(corpus.len())];
                    let from = random.below(other.len());
                    bytes.splice(at..at, other[from..].iter().copied());
                }
                _ => {
                    if let Some(byte) = bytes.get_mut(at) {
                        *byte ^= 1 << random.below(8);
                    }
                }
            }
        }
        fuzz_template(&bytes);
    }
}

proptest! {
    #[test]
    fn arbitrary_text_does_not_panic(text in "\\PC{0,60}") {
        fuzz_template(text.as_bytes());
    }

    #[test]
    fn text_without_actions_is_unchanged(text in "[^{]*") {
        prop_assert_eq!(run(&text), Ok(text));
    }

    #[test]
    fn base64_round_trips(bytes in prop::collection::vec(any::<u8>(), 0..50)) {
        let template = Template::parse("line", "{{ .x | b64enc | b64dec }}", plain_regex).unwrap();
        let get = |_: &str| Some(bytes.as_slice());
        let input = Input { get: &get, all: &Vec::new, line: b"", timestamp: 0, now: 0, is_stopped: &|| false };
        let mut out = Vec::new();
        template.execute(&input, &mut out).unwrap();
        prop_assert_eq!(&out, &bytes);
    }
}

/// Templates and their output.
#[rustfmt::skip]
const OUTPUTS: &[(&str, &str)] = &[
    ("{{.a}}", "Foo"),
    ("{{.miss}}", ""),
    ("{{.}}", "map[a:Foo b:3 bad:a��b dur:1m30s empty: j:{\"k\":[1,2,{\"z\":null}],\"s\":\"x\",\"f\":1.5,\"big\":123456789,\"t\":true} msg:HTTP request completed neg:-2.5 nl:l1\nl2\n num:45.91 odd-name:o path:/api/v1/orders size:3MB status:204 u:naïve ключ 🚀]"),
    ("{{$}}", "map[a:Foo b:3 bad:a��b dur:1m30s empty: j:{\"k\":[1,2,{\"z\":null}],\"s\":\"x\",\"f\":1.5,\"big\":123456789,\"t\":true} msg:HTTP request completed neg:-2.5 nl:l1\nl2\n num:45.91 odd-name:o path:/api/v1/orders size:3MB status:204 u:naïve ключ 🚀]"),
    ("{{$.a}}", "Foo"),
    (r#"{{"x"}}"#, "x"),
    ("{{`raw`}}", "raw"),
    ("{{'a'}}", "97"),
    ("{{1}}", "1"),
    ("{{1.5}}", "1.5"),
    ("{{1e3}}", "1000"),
    ("{{0x1f}}", "31"),
    ("{{0b11}}", "3"),
    ("{{0o17}}", "15"),
    ("{{017}}", "15"),
    ("{{1_000}}", "1000"),
    ("{{0x1p4}}", "16"),
    ("{{-3}}", "-3"),
    ("{{+3}}", "3"),
    ("{{1e100}}", "1e+100"),
    ("{{true}}", "true"),
    (r#"{{index . "odd-name"}}"#, "o"),
    (r#"{{index . "none"}}"#, ""),
    ("{{index .a 0}}", "70"),
    ("{{index (fromJson .j).k 1}}", "2"),
    (r#"{{index (fromJson .j) "s"}}"#, "x"),
    (r#"{{index (fromJson .j).k 2 "z"}}"#, "<no value>"),
    ("{{len .a}}", "3"),
    ("{{len .u}}", "20"),
    ("{{len .}}", "15"),
    ("{{len (fromJson .j)}}", "5"),
    ("{{len (fromJson .j).k}}", "3"),
    ("{{slice .a 1}}", "oo"),
    ("{{slice .a 1 2}}", "o"),
    ("{{slice (fromJson .j).k 1}}", "[2 map[z:<nil>]]"),
    ("{{print .a .b}}", "Foo3"),
    ("{{print 1 2}}", "1 2"),
    (r#"{{print 1 "a" 2}}"#, "1a2"),
    ("{{print nil}}", "<nil>"),
    ("{{print}}", ""),
    ("{{println .a 1}}", "Foo 1\n"),
    (r#"{{printf "%s-%d" .a 3}}"#, "Foo-3"),
    (r#"{{printf "%v" .j}}"#, r#"{"k":[1,2,{"z":null}],"s":"x","f":1.5,"big":123456789,"t":true}"#),
    (r#"{{printf "%d" .a}}"#, "%!d(string=Foo)"),
    (r#"{{printf "%s" 3}}"#, "%!s(int=3)"),
    (r#"{{printf "%d %d" 1}}"#, "1 %!d(MISSING)"),
    (r#"{{printf "%d" 1 2 3}}"#, "1%!(EXTRA int=2, int=3)"),
    (r#"{{printf "%!"}}"#, "%!!(MISSING)"),
    (r#"{{printf "%"}}"#, "%!(NOVERB)"),
    (r#"{{printf "%z" 1}}"#, "%!z(int=1)"),
    (r#"{{printf "%[2]d %[1]d" 1 2}}"#, "2 1"),
    (r#"{{printf "%[3]d" 1}}"#, "%!d(BADINDEX)"),
    (r#"{{printf "%6.2f%%" 99.5}}"#, " 99.50%"),
    (r#"{{printf "%T %T %T %T %T" 1 "a" 1.5 true nil}}"#, "int string float64 bool <nil>"),
    (r#"{{printf "%v %v" nil true}}"#, "<nil> true"),
    (r#"{{printf "%x" "hello"}}"#, "68656c6c6f"),
    (r#"{{printf "% x" "hello"}}"#, "68 65 6c 6c 6f"),
    (r#"{{printf "%#x" "hello"}}"#, "0x68656c6c6f"),
    (r#"{{printf "%# X" "hi"}}"#, "0X68 0X69"),
    (r#"{{printf "%b %o %O %#o %#x %#b" 5 8 8 8 255 5}}"#, "101 10 0o10 010 0xff 0b101"),
    (r#"{{printf "%q" 65}}"#, "'A'"),
    (r#"{{printf "%+q" .u}}"#, r#""na\u00efve \u043a\u043b\u044e\u0447 \U0001f680""#),
    (r#"{{printf "%#q" "a`b"}}"#, r#""a`b""#),
    (r#"{{printf "%#q" "ab"}}"#, "`ab`"),
    (r#"{{printf "%#v %#v %#v" "a" 1 1.5}}"#, r#""a" 1 1.5"#),
    (r#"{{printf "%v" (fromJson .j)}}"#, "map[big:1.23456789e+08 f:1.5 k:[1 2 map[z:<nil>]] s:x t:true]"),
    (r#"{{printf "%s" (fromJson .j)}}"#, "map[big:%!s(float64=1.23456789e+08) f:%!s(float64=1.5) k:[%!s(float64=1) %!s(float64=2) map[z:<nil>]] s:x t:%!s(bool=true)]"),
    (r#"{{printf "%d" (fromJson .j).k}}"#, "[%!d(float64=1) %!d(float64=2) map[%!d(string=z):<nil>]]"),
    (r#"{{printf "%5d" "x"}}"#, "%!d(string=    x)"),
    (r#"{{printf "%s" nil}}"#, "%!s(<nil>)"),
    (r#"{{printf "%.2f" "x"}}"#, "%!f(string=x)"),
    (r#"{{printf "%.0f %.1e %G %E" 2.5 12345.0 1e-10 1.5}}"#, "2 1.2e+04 1E-10 1.500000E+00"),
    ("{{ToLower .a}}", "foo"),
    ("{{ToUpper .u}}", "NAÏVE КЛЮЧ 🚀"),
    ("{{lower .u}}", "naïve ключ 🚀"),
    ("{{upper .u}}", "NAÏVE КЛЮЧ 🚀"),
    (r#"{{title "hello wORLD foo-bar_baz 1st ünï"}}"#, "Hello WORLD Foo-Bar_baz 1st Ünï"),
    (r#"{{trim "  x "}}"#, "x"),
    (r#"{{TrimSpace "\t x\n"}}"#, "x"),
    (r#"{{Trim "xxaxx" "x"}}"#, "a"),
    (r#"{{TrimLeft "/a/" "/"}}"#, "a/"),
    (r#"{{TrimRight "/a/" "/"}}"#, "/a"),
    (r#"{{TrimPrefix .a "F"}}"#, "oo"),
    (r#"{{TrimSuffix .a "o"}}"#, "Fo"),
    (r#"{{trimAll "x" "xxaxx"}}"#, "a"),
    (r#"{{trimPrefix "F" .a}}"#, "oo"),
    (r#"{{trimSuffix "o" .a}}"#, "Fo"),
    (r#"{{trimPrefix .a "F"}}"#, "F"),
    (r#"{{Trim "ключx" "кx"}}"#, "люч"),
    ("{{trim .bad}}", "a��b"),
    ("{{upper .bad}}", "A��B"),
    (r#"{{Trim .bad "a"}}"#, "��b"),
    (r#"{{Replace .a "o" "0" 1}}"#, "F0o"),
    (r#"{{Replace .a "o" "0" -1}}"#, "F00"),
    (r#"{{Replace .a "" "-" -1}}"#, "-F-o-o-"),
    (r#"{{Replace .u "" "-" 3}}"#, "-n-a-ïve ключ 🚀"),
    (r#"{{replace "o" "0" .a}}"#, "F00"),
    (r#"{{Replace .a "o" "0" 0}}"#, "Foo"),
    (r#"{{replace "" "x" ""}}"#, "x"),
    (r#"{{replace "a" "a" "aaa"}}"#, "aaa"),
    (r#"{{repeat 3 "ab"}}"#, "ababab"),
    (r#"{{repeat 0 "a"}}"#, ""),
    ("{{trunc 2 .a}}", "Fo"),
    ("{{trunc -1 .a}}", "o"),
    ("{{trunc 10 .a}}", "Foo"),
    ("{{trunc -10 .a}}", "Foo"),
    ("{{trunc 0 .a}}", ""),
    ("{{trunc 7 .u}}", "naïve "),
    ("{{substr 1 2 .a}}", "o"),
    ("{{substr -1 2 .a}}", "Fo"),
    ("{{substr 1 -1 .a}}", "oo"),
    ("{{substr 0 99 .a}}", "Foo"),
    ("{{substr 3 3 .a}}", ""),
    ("{{alignLeft 6 .a}}", "Foo   "),
    ("{{alignRight 6 .a}}", "   Foo"),
    ("{{alignLeft 2 .a}}", "Fo"),
    ("{{alignRight 2 .a}}", "oo"),
    ("{{alignLeft -1 .a}}", "Foo"),
    ("{{alignRight 3 .u}}", "ч 🚀"),
    ("{{alignLeft 4 .bad}}", "a��b"),
    ("{{indent 2 .nl}}", "  l1\n  l2\n  "),
    ("{{nindent 2 .nl}}", "\n  l1\n  l2\n  "),
    ("{{indent 0 .a}}", "Foo"),
    (r#"{{contains "oo" .a}}"#, "true"),
    (r#"{{contains .a "oo"}}"#, "false"),
    (r#"{{hasPrefix "F" .a}}"#, "true"),
    (r#"{{hasSuffix "o" .a}}"#, "true"),
    (r#"{{contains "" ""}}"#, "true"),
    (r#"{{urlencode "a b&c=d/é~-_."}}"#, "a+b%26c%3Dd%2F%C3%A9~-_."),
    (r#"{{urldecode "a+b%26c%3d"}}"#, "a b&c="),
    ("{{b64enc .u}}", "bmHDr3ZlINC60LvRjtGHIPCfmoA="),
    (r#"{{b64dec "Zm9v"}}"#, "foo"),
    (r#"{{b64dec "Zm8"}}"#, "fo"),
    (r#"{{b64dec "Zm8="}}"#, "fo"),
    (r#"{{b64dec "Z"}}"#, "illegal base64 data at input byte 0"),
    (r#"{{b64dec "Zm9v!"}}"#, "illegal base64 data at input byte 4"),
    (r#"{{b64dec "Zg"}}"#, "f"),
    (r#"{{b64dec "Zg==Zg=="}}"#, "illegal base64 data at input byte 4"),
    (r#"{{b64dec "Zm\n9v"}}"#, "foo"),
    (r#"{{b64dec "====" }}"#, "illegal base64 data at input byte 0"),
    (r#"{{b64dec "Zm9vZ"}}"#, "illegal base64 data at input byte 4"),
    (r#"{{b64dec "Z=9v"}}"#, "illegal base64 data at input byte 1"),
    ("{{bytes .size}}", "3e+06"),
    (r#"{{bytes "1.5 KiB"}}"#, "1536"),
    (r#"{{bytes "1,024"}}"#, "1024"),
    ("{{duration .dur}}", "90"),
    (r#"{{duration_seconds "1h"}}"#, "3600"),
    (r#"{{duration "-1.5s"}}"#, "-1.5"),
    (r#"{{duration "45.91ms"}}"#, "0.04591"),
    (r#"{{duration "2562047h47m16.854775807s"}}"#, "9.223372036854776e+09"),
    (r#"{{int "12"}}"#, "12"),
    (r#"{{int "12.7"}}"#, "12"),
    (r#"{{int "0x1f"}}"#, "31"),
    (r#"{{int "-3.9"}}"#, "-3"),
    (r#"{{int "abc"}}"#, "0"),
    (r#"{{int ""}}"#, "0"),
    ("{{int 3.9}}", "3"),
    ("{{int true}}", "1"),
    ("{{int nil}}", "0"),
    (r#"{{int "1e3"}}"#, "0"),
    (r#"{{int ".5"}}"#, "0"),
    (r#"{{int "-.5"}}"#, "0"),
    (r#"{{int "1.2.3"}}"#, "0"),
    (r#"{{int "08"}}"#, "0"),
    (r#"{{int "1_000"}}"#, "1000"),
    (r#"{{int "99999999999999999999"}}"#, "0"),
    ("{{int 1e30}}", "-9223372036854775808"),
    (r#"{{float64 "12.5"}}"#, "12.5"),
    (r#"{{float64 "abc"}}"#, "0"),
    (r#"{{float64 "1e3"}}"#, "1000"),
    (r#"{{float64 "Inf"}}"#, "+Inf"),
    ("{{float64 3}}", "3"),
    ("{{float64 true}}", "1"),
    ("{{float64 .}}", "0"),
    ("{{add 1 2}}", "3"),
    ("{{add .b 2}}", "5"),
    ("{{add}}", "0"),
    (r#"{{add "x" 1}}"#, "1"),
    ("{{add 1.9 1}}", "2"),
    ("{{sub 5 3}}", "2"),
    ("{{mul 2 3 4}}", "24"),
    ("{{mul 3}}", "3"),
    ("{{div 7 2}}", "3"),
    ("{{div -7 2}}", "-3"),
    ("{{mod 7 3}}", "1"),
    ("{{mod -7 3}}", "-1"),
    ("{{max 1 5 3}}", "5"),
    ("{{min 4 2 9}}", "2"),
    (r#"{{max "10" 9}}"#, "10"),
    ("{{addf 0.1 0.2}}", "0.3"),
    ("{{addf .num 0.5}}", "46.41"),
    ("{{subf .num 0.5}}", "45.41"),
    ("{{mulf .num 2}}", "91.82"),
    ("{{divf .num 3}}", "15.303333333333333"),
    ("{{divf 7 2}}", "3.5"),
    ("{{divf 1 3}}", "0.3333333333333333"),
    ("{{divf 2 3}}", "0.6666666666666667"),
    ("{{divf -1 3}}", "-0.3333333333333333"),
    ("{{divf 1e10 3}}", "3.3333333333333335e+09"),
    ("{{mulf 1e300 1e300}}", "+Inf"),
    ("{{addf}}", "0"),
    (r#"{{addf "x" 1}}"#, "1"),
    ("{{divf 10 4 5}}", "0.5"),
    ("{{subf 1}}", "1"),
    ("{{addf 1e-300 1e300}}", "1e+300"),
    ("{{divf 1 1e300}}", "0"),
    ("{{mulf 0.1 0.1 0.1}}", "0.001"),
    ("{{maxf 1.5 2}}", "2"),
    ("{{minf 1.5 2 -1}}", "-1"),
    ("{{ceil 1.2}}", "2"),
    ("{{ceil -1.2}}", "-1"),
    ("{{floor 1.8}}", "1"),
    ("{{floor -1.2}}", "-2"),
    (r#"{{ceil "x"}}"#, "0"),
    ("{{round 123.456 2}}", "123.46"),
    ("{{round 2.5 0}}", "3"),
    ("{{round -2.5 0}}", "-3"),
    ("{{round -2.4 0}}", "-3"),
    ("{{round 1.45 1}}", "1.5"),
    ("{{round 1.44 1 0.3}}", "1.5"),
    (r#"{{round "3.14159" 3}}"#, "3.142"),
    ("{{round 123456789 -3}}", "1.23457e+08"),
    (r#"{{maxf "a" -1}}"#, "0"),
    ("{{fromJson .j}}", "map[big:1.23456789e+08 f:1.5 k:[1 2 map[z:<nil>]] s:x t:true]"),
    ("{{(fromJson .j).k}}", "[1 2 map[z:<nil>]]"),
    ("{{(fromJson .j).s}}", "x"),
    ("{{(fromJson .j).nope}}", "<no value>"),
    (r#"{{fromJson "x"}}"#, "<no value>"),
    (r#"{{fromJson "1"}}"#, "1"),
    (r#"{{fromJson "[]"}}"#, "[]"),
    (r#"{{fromJson "\"a\""}}"#, "a"),
    (r#"{{fromJson "1e400"}}"#, "<no value>"),
    (r#"{{fromJson "{\"a\":1e400,\"b\":2}"}}"#, "map[a:<nil> b:2]"),
    (r#"{{fromJson "[1,\"a\",null,true,{\"b\":[2]}]"}}"#, "[1 a <nil> true map[b:[2]]]"),
    (r#"{{default "x" .miss}}"#, "x"),
    (r#"{{default "x" .a}}"#, "Foo"),
    (r#"{{default "x"}}"#, "x"),
    (r#"{{.miss | default "d"}}"#, "d"),
    ("{{default 5 0}}", "5"),
    (r#"{{default "x" nil}}"#, "x"),
    (r#"{{default "x" (fromJson "[]")}}"#, "x"),
    (r#"{{default "x" false}}"#, "x"),
    (r#"{{default "a" "b" "c"}}"#, "b"),
    (r#"{{date "2006-01-02" 0}}"#, "1970-01-01"),
    (r#"{{date "15:04" __timestamp__}}"#, "00:07"),
    ("{{__timestamp__}}", "2026-10-01 00:07:01.627996123 +0000 UTC"),
    ("{{__timestamp__ | unixEpoch}}", "1790813221"),
    ("{{unixEpochMillis __timestamp__}}", "1790813221627"),
    ("{{unixEpochNanos __timestamp__}}", "1790813221627996123"),
    (r#"{{toDate "2006-01-02" "2026-10-01"}}"#, "2026-10-01 00:00:00 +0000 UTC"),
    (r#"{{toDate "2006-01-02" "x"}}"#, "0001-01-01 00:00:00 +0000 UTC"),
    (r#"{{toDate "2006-01-02" "2026-02-30"}}"#, "0001-01-01 00:00:00 +0000 UTC"),
    (r#"{{unixEpoch (toDate "x" "y")}}"#, "-62135596800"),
    (r#"{{toDateInZone "2006-01-02T15:04:05" "Europe/Madrid" "2026-10-01T12:00:00"}}"#, "2026-10-01 12:00:00 +0200 CEST"),
    (r#"{{toDateInZone "2006-01-02T15:04:05" "europe/madrid" "2026-10-01T12:00:00"}}"#, "2026-10-01 12:00:00 +0000 UTC"),
    (r#"{{toDateInZone "2006-01-02T15:04:05" "Nope/Zone" "2026-10-01T12:00:00"}}"#, "2026-10-01 12:00:00 +0000 UTC"),
    (r#"{{toDateInZone "2006-01-02 15:04" "America/New_York" "2026-03-08 02:30"}}"#, "2026-03-08 01:30:00 -0500 EST"),
    (r#"{{toDateInZone "2006-01-02 15:04" "America/New_York" "2026-11-01 01:30"}}"#, "2026-11-01 01:30:00 -0400 EDT"),
    (r#"{{toDateInZone "2006-01-02 15:04" "America/Sao_Paulo" "2026-11-01 01:30"}}"#, "2026-11-01 01:30:00 -0300 -03"),
    (r#"{{toDateInZone "2006-01-02 15:04" "" "2026-11-01 01:30"}}"#, "2026-11-01 01:30:00 +0000 UTC"),
    (r#"{{toDateInZone "2006-01-02 15:04" "Local" "2026-11-01 01:30"}}"#, "2026-11-01 01:30:00 +0000 UTC"),
    (r#"{{toDateInZone "2006-01-02 15:04 MST" "Europe/Berlin" "2026-07-01 01:30 CET"}}"#, "2026-07-01 02:30:00 +0200 CEST"),
    (r#"{{toDateInZone "2006-01-02 15:04 MST" "Europe/Berlin" "2026-07-01 01:30 PST"}}"#, "2026-07-01 01:30:00 +0000 PST"),
    (r#"{{toDateInZone "2006-01-02 15:04 -0700" "Europe/Berlin" "2026-07-01 01:30 +0200"}}"#, "2026-07-01 01:30:00 +0200 CEST"),
    (r#"{{toDateInZone "2006-01-02 15:04 -0700" "Europe/Berlin" "2026-07-01 01:30 +0300"}}"#, "2026-07-01 01:30:00 +0300 +0300"),
    (r#"{{unixToTime "1790812800"}}"#, "2026-10-01 00:00:00 +0000 UTC"),
    (r#"{{unixToTime "20000"}}"#, "2024-10-04 00:00:00 +0000 UTC"),
    (r#"{{unixToTime "1790812800123"}}"#, "2026-10-01 00:00:00.123 +0000 UTC"),
    (r#"{{unixToTime "1790812800123456"}}"#, "2026-10-01 00:00:00.123456 +0000 UTC"),
    (r#"{{unixToTime "1790812800123456789"}}"#, "2026-10-01 00:00:00.123456789 +0000 UTC"),
    (r#"{{unixToTime "-179081280"}}"#, "1964-04-29 07:12:00 +0000 UTC"),
    ("{{__timestamp__.Unix}}", "1790813221"),
    (r#"{{__timestamp__.Format "Jan _2"}}"#, "Oct  1"),
    ("{{__timestamp__.Year}}", "2026"),
    ("{{__timestamp__.Month}}", "October"),
    ("{{__timestamp__.Weekday}}", "Thursday"),
    ("{{__timestamp__.Day}}", "1"),
    ("{{__timestamp__.YearDay}}", "274"),
    (r#"{{(unixToTime "1790812800").UnixMilli}}"#, "1790812800000"),
    ("{{__timestamp__.UTC.Hour}}", "0"),
    ("{{__timestamp__.IsZero}}", "false"),
    ("{{__timestamp__.Before __timestamp__}}", "false"),
    (r#"{{printf "%d" __timestamp__.Month}}"#, "10"),
    ("{{eq __timestamp__ __timestamp__}}", "true"),
    ("{{__line__}}", "a=Foo b=3"),
    ("{{__line__ | lower}}", "a=foo b=3"),
    ("{{__line__ | len}}", "9"),
    (r#"{{regexReplaceAll "(o+)" .a "<$1>"}}"#, "F<oo>"),
    (r#"{{regexReplaceAll "(r)(e)" .msg "${2}${1}"}}"#, "HTTP erquest completed"),
    (r#"{{regexReplaceAll "(r)(e)" .msg "$2x"}}"#, "HTTP quest completed"),
    (r#"{{regexReplaceAll "(?P<n>r)(e)" .msg "${n}-$n-$$"}}"#, "HTTP r-r-$quest completed"),
    (r#"{{regexReplaceAll "" "abc" "-"}}"#, "-a-b-c-"),
    (r#"{{regexReplaceAll "a*" "baaac" "x"}}"#, "xbxcx"),
    (r#"{{regexReplaceAll "" .u "-"}}"#, "-n-a-ï-v-e- -к-л-ю-ч- -🚀-"),
    (r#"{{regexReplaceAllLiteral "(r)(e)" .msg "${2}"}}"#, "HTTP ${2}quest completed"),
    (r#"{{count "o" .a}}"#, "2"),
    (r#"{{count "" .u}}"#, "13"),
    (r#"{{count "x*" "axb"}}"#, "3"),
    (r#"{{regexReplaceAll "." .bad "x"}}"#, "xxxx"),
    (r#"{{regexReplaceAll "b" .bad "x"}}"#, "a��x"),
    (r#"{{regexReplaceAll "x" "x" "$"}}"#, "$"),
    (r#"{{regexReplaceAll "x" "x" "${"}}"#, "${"),
    (r#"{{regexReplaceAll "x" "x" "${1"}}"#, "${1"),
    (r#"{{regexReplaceAll "x" "x" "$01"}}"#, ""),
    (r#"{{regexReplaceAll "x" "x" "$é"}}"#, ""),
    (r#"{{eq .a "Foo"}}"#, "true"),
    (r#"{{eq .a "x" "Foo"}}"#, "true"),
    ("{{eq 1 1}}", "true"),
    ("{{eq nil nil}}", "true"),
    ("{{eq .a nil}}", "false"),
    (r#"{{ne .a "x"}}"#, "true"),
    ("{{lt 1 2}}", "true"),
    (r#"{{lt "a" "b"}}"#, "true"),
    ("{{le 2 2}}", "true"),
    ("{{gt 3 2}}", "true"),
    ("{{ge 1.5 1.5}}", "true"),
    ("{{eq true true}}", "true"),
    ("{{eq (len .a) 3}}", "true"),
    ("{{eq (add 1 2) 3}}", "true"),
    ("{{lt (index .a 0) 5}}", "false"),
    (r#"{{.b | lt "2"}}"#, "true"),
    (r#"{{eq (fromJson .j).s "x"}}"#, "true"),
    ("{{gt (fromJson .j).f 1.0}}", "true"),
    ("{{and true .a}}", "Foo"),
    ("{{and .a .miss}}", ""),
    ("{{or .miss .b}}", "3"),
    (r#"{{or .miss ""}}"#, ""),
    ("{{not .a}}", "false"),
    ("{{not .miss}}", "true"),
    ("{{and 1 0}}", "0"),
    (r#"{{or 0 nil "x"}}"#, "x"),
    ("{{.a | and .b}}", "Foo"),
    ("{{.miss | or .b}}", "3"),
    ("{{and .miss (div 1 0)}}", ""),
    ("{{or .a (div 1 0)}}", "Foo"),
    (r#"{{html "<a href='x'>&\"</a>"}}"#, "&lt;a href=&#39;x&#39;&gt;&amp;&#34;&lt;/a&gt;"),
    (r#"{{js "it's \"x\" <b> \n é"}}"#, r#"it\'s \"x\" \u003Cb\u003E \u000A é"#),
    (r#"{{urlquery "a b&c" 1}}"#, "a+b%26c1"),
    (r#"{{html 1 "a"}}"#, "1a"),
    ("{{js .bad}}", "a��b"),
    ("{{.a | upper | lower}}", "foo"),
    (r#"{{.a | printf "%s-%s" "x"}}"#, "x-Foo"),
    ("{{upper .b | repeat 2}}", "33"),
    ("{{3 | add 4}}", "7"),
    ("{{1 | print}}", "1"),
    ("{{.a | len | add 1}}", "4"),
    ("{{(1)}}", "1"),
    ("{{(.a)}}", "Foo"),
    ("{{((.a | upper))}}", "FOO"),
    ("{{trunc 1.0 .a}}", "F"),
    ("{{trunc (len .b) .a}}", "F"),
    ("{{round 1.5 1 2}}", "1.5"),
    ("{{$x := .a}}", ""),
    ("{{if .a}}x{{end}}", "x"),
    ("{{if .miss}}x{{else}}y{{end}}", "y"),
    ("{{if .miss}}x{{else if .b}}z{{else}}y{{end}}", "z"),
    (r#"{{if eq .b "3"}}yes{{else}}no{{end}}"#, "yes"),
    ("{{with .a}}[{{.}}{{$.b}}]{{end}}", "[Foo3]"),
    ("{{with .miss}}x{{else}}y{{end}}", "y"),
    ("{{with .miss}}x{{else with .b}}{{.}}{{else}}y{{end}}", "3"),
    (r#"{{range $i, $e := fromJson "[1,2,3]"}}{{$i}}:{{$e}};{{end}}"#, "0:1;1:2;2:3;"),
    (r#"{{range fromJson "[1,2,3]"}}{{.}}{{end}}"#, "123"),
    (r#"{{range $e := fromJson "[1,2,3]"}}{{$e}}{{end}}"#, "123"),
    ("{{range .}}{{.}},{{end}}", "Foo,3,a��b,1m30s,,{\"k\":[1,2,{\"z\":null}],\"s\":\"x\",\"f\":1.5,\"big\":123456789,\"t\":true},HTTP request completed,-2.5,l1\nl2\n,45.91,o,/api/v1/orders,3MB,204,naïve ключ 🚀,"),
    ("{{range $k, $v := .}}{{$k}}={{$v}},{{end}}", "a=Foo,b=3,bad=a��b,dur=1m30s,empty=,j={\"k\":[1,2,{\"z\":null}],\"s\":\"x\",\"f\":1.5,\"big\":123456789,\"t\":true},msg=HTTP request completed,neg=-2.5,nl=l1\nl2\n,num=45.91,odd-name=o,path=/api/v1/orders,size=3MB,status=204,u=naïve ключ 🚀,"),
    ("{{range 3}}{{.}}{{end}}", "012"),
    ("{{range $i := 3}}{{$i}}{{end}}", "012"),
    ("{{range 0}}x{{else}}none{{end}}", "none"),
    (r#"{{range fromJson "null"}}x{{else}}none{{end}}"#, "none"),
    (r#"{{range fromJson "[]"}}x{{else}}none{{end}}"#, "none"),
    ("{{range 5}}{{if eq . 3}}{{break}}{{end}}{{.}}{{end}}", "012"),
    ("{{range 5}}{{if eq . 3}}{{continue}}{{end}}{{.}}{{end}}", "0124"),
    ("{{range 2}}{{range 5}}{{if eq . 1}}{{break}}{{end}}{{.}}{{end}}-{{end}}", "0-0-"),
    ("{{$x := 1}}{{if true}}{{$x = 2}}{{$x}}{{end}}{{$x}}", "22"),
    ("{{$x := 1}}{{if true}}{{$x := 2}}{{$x}}{{end}}{{$x}}", "21"),
    ("{{$x := 1}}{{range 3}}{{$x = add $x .}}{{end}}{{$x}}", "4"),
    (r#"{{define "t"}}[{{.}}]{{end}}{{template "t" .a}}{{template "t"}}"#, "[Foo][<no value>]"),
    (r#"{{define "t"}}{{template "t" .}}{{end}}x"#, "x"),
    (r#"{{block "b" .a}}<{{.}}>{{end}}"#, "<Foo>"),
    (r#"{{define "line"}}def{{end}}"#, "def"),
    ("{{- .a -}} x {{- .b }} y {{ .a -}}  z", "Foox3 y Fooz"),
    (" {{- /* c */ -}} x", "x"),
    ("a{{/* c */}}b", "ab"),
    ("{{/*c*/ -}} x", "x"),
    (".a", ".a"),
    ("}}", "}}"),
    (r#"{{ "\x41\102é\U0001F600\\\"" }}"#, r#"ABé😀\""#),
    ("{{ .a | }}", "Foo"),
    ("{{ .1 }}", "0.1"),
    ("{{ $ }}", "map[a:Foo b:3 bad:a��b dur:1m30s empty: j:{\"k\":[1,2,{\"z\":null}],\"s\":\"x\",\"f\":1.5,\"big\":123456789,\"t\":true} msg:HTTP request completed neg:-2.5 nl:l1\nl2\n num:45.91 odd-name:o path:/api/v1/orders size:3MB status:204 u:naïve ключ 🚀]"),
    ("{{ $.a }}", "Foo"),
    ("{{ .é }}", ""),
    ("{{ .odd_name }}", ""),
    (r#"{{"a" | upper | printf "%s"}}"#, "A"),
    (r#"{{template "x" }}{{define "x"}}{{.}}|{{$}}|{{.y}}{{end}}"#, "<no value>|<no value>|<no value>"),
    ("{", "{"),
    ("}", "}"),
    (r#"{{"}}"}}"#, "}}"),
    ("{{.a}}}}", "Foo}}"),
    ("x{{.a}}", "xFoo"),
    ("", ""),
    ("line1", "line1"),
    (" 1 }}", " 1 }}"),
    (" | nope }}", " | nope }}"),
    ("{{range $i, $e := (fromJson .j).k}}{{$i}}{{$e}} {{end}}", "01 12 2map[z:<nil>] "),
    (r#"{{range fromJson "[\"a\"]"}}{{upper .}}{{end}}"#, "A"),
    ("{{with fromJson .j}}{{.s}}{{.f}}{{.big}}{{.t}}{{end}}", "x1.51.23456789e+08true"),
    (r#"{{printf "%s %v" (fromJson .j).s (fromJson .j).k}}"#, "x [1 2 map[z:<nil>]]"),
    (r#"{{and (eq .a "Foo") (ne .b "4")}}"#, "true"),
    (r#"{{if and (contains "H" .msg) (not .miss)}}ok{{end}}"#, "ok"),
    (r#"{{len (printf "%d" 5)}}"#, "1"),
    (r#"{{__timestamp__ | date "2006-01-02T15:04:05.000Z07:00"}}"#, "2026-10-01T00:07:01.627Z"),
    (r#"{{__line__ | upper | len | add 5 | printf "%05d"}}"#, "00014"),
    (r#"{{"\u00e9" | len}}"#, "2"),
    ("{{.bad}}", "a��b"),
    (r#"{{printf "%q" .bad}}{{printf "%s" .bad}}{{printf "%x" .bad}}{{printf "%5.2s|" .bad}}"#, r#""a\xff\xfeb"a��b61fffe62   a�|"#),
    ("{{html .bad}}", "a��b"),
    ("{{not nil}}", "true"),
    ("{{print (index .a 0) (index .a 1)}}", "70 111"),
    ("{{- -3 -}}", "-3"),
    ("{{ -3 -}}", "-3"),
    ("{{ `x\r\ny` }}", "x\ny"),
];

/// Templates and their execution errors.
#[rustfmt::skip]
const EXEC_ERRORS: &[(&str, &str)] = &[
    ("{{.a.b}}", r#"template: line:1:4: executing "line" at <.a.b>: can't evaluate field b in type string"#),
    ("{{$.a.b}}", r#"template: line:1:3: executing "line" at <$.a.b>: can't evaluate field b in type string"#),
    ("{{9223372036854775808}}", r#"template: line:1:2: executing "line" at <9223372036854775808>: 9223372036854775808 overflows int"#),
    ("{{nil}}", r#"template: line:1:2: executing "line" at <nil>: nil is not a command"#),
    ("{{.nosuch.x}}", r#"template: line:1:9: executing "line" at <.nosuch.x>: can't evaluate field x in type string"#),
    ("{{index .a 9}}", r#"template: line:1:2: executing "line" at <index .a 9>: error calling index: index out of range: 9"#),
    ("{{index .a 3}}", r#"template: line:1:2: executing "line" at <index .a 3>: error calling index: reflect: string index out of range"#),
    ("{{index .a -1}}", r#"template: line:1:2: executing "line" at <index .a -1>: error calling index: index out of range: -1"#),
    ("{{index . 1}}", r#"template: line:1:2: executing "line" at <index . 1>: error calling index: value has type int; should be string"#),
    (r#"{{index .a "x"}}"#, r#"template: line:1:2: executing "line" at <index .a "x">: error calling index: cannot index slice/array with type string"#),
    ("{{index nil 1}}", r#"template: line:1:2: executing "line" at <index nil 1>: error calling index: index of untyped nil"#),
    ("{{index 1 2}}", r#"template: line:1:2: executing "line" at <index 1 2>: error calling index: can't index item of type int"#),
    ("{{index (fromJson .j).k 5}}", r#"template: line:1:2: executing "line" at <index (fromJson .j).k 5>: error calling index: index out of range: 5"#),
    ("{{len 3}}", r#"template: line:1:2: executing "line" at <len 3>: error calling len: len of type int"#),
    ("{{len nil}}", r#"template: line:1:2: executing "line" at <len nil>: error calling len: reflect: call of reflect.Value.Type on zero Value"#),
    ("{{slice .a 2 1}}", r#"template: line:1:2: executing "line" at <slice .a 2 1>: error calling slice: invalid slice index: 2 > 1"#),
    ("{{slice .a 5}}", r#"template: line:1:2: executing "line" at <slice .a 5>: error calling slice: index out of range: 5"#),
    ("{{slice .a 1 2 3}}", r#"template: line:1:2: executing "line" at <slice .a 1 2 3>: error calling slice: cannot 3-index slice a string"#),
    ("{{slice 5 1}}", r#"template: line:1:2: executing "line" at <slice 5 1>: error calling slice: can't slice item of type int"#),
    ("{{slice .a 0 1 2 3 4}}", r#"template: line:1:2: executing "line" at <slice .a 0 1 2 3 4>: error calling slice: too many slice indexes: 5"#),
    (r#"{{repeat -1 "a"}}"#, r#"template: line:1:2: executing "line" at <repeat -1 "a">: error calling repeat: strings: negative Repeat count"#),
    ("{{substr 5 12 .a}}", r#"template: line:1:2: executing "line" at <substr 5 12 .a>: error calling substr: runtime error: slice bounds out of range [5:3]"#),
    ("{{substr 2 1 .a}}", r#"template: line:1:2: executing "line" at <substr 2 1 .a>: error calling substr: runtime error: slice bounds out of range [2:1]"#),
    ("{{substr -1 -1 .a}}", r#"template: line:1:2: executing "line" at <substr -1 -1 .a>: error calling substr: runtime error: slice bounds out of range [:-1]"#),
    ("{{substr -1 9 .a}}", r#"template: line:1:2: executing "line" at <substr -1 9 .a>: error calling substr: runtime error: slice bounds out of range [:9] with length 3"#),
    ("{{substr 4 -1 .a}}", r#"template: line:1:2: executing "line" at <substr 4 -1 .a>: error calling substr: runtime error: slice bounds out of range [4:3]"#),
    ("{{indent -1 .a}}", r#"template: line:1:2: executing "line" at <indent -1 .a>: error calling indent: strings: negative Repeat count"#),
    (r#"{{urldecode "%zz"}}"#, r#"template: line:1:2: executing "line" at <urldecode "%zz">: error calling urldecode: invalid URL escape "%zz""#),
    (r#"{{urldecode "%"}}"#, r#"template: line:1:2: executing "line" at <urldecode "%">: error calling urldecode: invalid URL escape "%""#),
    (r#"{{urldecode "abc%4"}}"#, r#"template: line:1:2: executing "line" at <urldecode "abc%4">: error calling urldecode: invalid URL escape "%4""#),
    (r#"{{bytes "x"}}"#, r#"template: line:1:2: executing "line" at <bytes "x">: error calling bytes: strconv.ParseFloat: parsing "": invalid syntax"#),
    (r#"{{bytes "5 QB"}}"#, r#"template: line:1:2: executing "line" at <bytes "5 QB">: error calling bytes: unhandled size name: qb"#),
    (r#"{{duration "x"}}"#, r#"template: line:1:2: executing "line" at <duration "x">: error calling duration: time: invalid duration "x""#),
    (r#"{{duration "90"}}"#, r#"template: line:1:2: executing "line" at <duration "90">: error calling duration: time: missing unit in duration "90""#),
    (r#"{{duration "1d"}}"#, r#"template: line:1:2: executing "line" at <duration "1d">: error calling duration: time: unknown unit "d" in duration "1d""#),
    ("{{div 1 0}}", r#"template: line:1:2: executing "line" at <div 1 0>: error calling div: runtime error: integer divide by zero"#),
    ("{{mod 7 0}}", r#"template: line:1:2: executing "line" at <mod 7 0>: error calling mod: runtime error: integer divide by zero"#),
    ("{{min}}", r#"template: line:1:2: executing "line" at <min>: wrong number of args for min: want at least 1 got 0"#),
    ("{{max}}", r#"template: line:1:2: executing "line" at <max>: wrong number of args for max: want at least 1 got 0"#),
    ("{{sub 1}}", r#"template: line:1:2: executing "line" at <sub>: wrong number of args for sub: want 2 got 1"#),
    ("{{div 1 2 3}}", r#"template: line:1:2: executing "line" at <div>: wrong number of args for div: want 2 got 3"#),
    ("{{divf 1 0}}", r#"template: line:1:2: executing "line" at <divf 1 0>: error calling divf: decimal division by 0"#),
    ("{{round 1}}", r#"template: line:1:2: executing "line" at <round>: wrong number of args for round: want at least 2 got 1"#),
    (r#"{{round 1.5 "x"}}"#, r#"template: line:1:12: executing "line" at <"x">: expected integer; found "x""#),
    ("{{(fromJson .j).s.x}}", r#"template: line:1:12: executing "line" at <.j>: can't evaluate field x in type interface {}"#),
    ("{{(fromJson .j).nope.x}}", r#"template: line:1:12: executing "line" at <.j>: nil pointer evaluating interface {}.x"#),
    ("{{(fromJson .j).k.z}}", r#"template: line:1:12: executing "line" at <.j>: can't evaluate field z in type interface {}"#),
    ("{{default}}", r#"template: line:1:2: executing "line" at <default>: wrong number of args for default: want at least 1 got 0"#),
    (r#"{{unixEpoch "x"}}"#, r#"template: line:1:12: executing "line" at <"x">: can't handle "x" for arg of type time.Time"#),
    ("{{unixEpoch 1}}", r#"template: line:1:12: executing "line" at <1>: can't handle 1 for arg of type time.Time"#),
    (r#"{{unixToTime "123"}}"#, r#"template: line:1:2: executing "line" at <unixToTime "123">: error calling unixToTime: unable to parse time '123': %!w(<nil>)"#),
    (r#"{{unixToTime "x"}}"#, r#"template: line:1:2: executing "line" at <unixToTime "x">: error calling unixToTime: unable to parse time 'x': strconv.ParseInt: parsing "x": invalid syntax"#),
    (r#"{{unixToTime "99999999999999999999"}}"#, r#"template: line:1:2: executing "line" at <unixToTime "99999999999999999999">: error calling unixToTime: unable to parse time '99999999999999999999': strconv.ParseInt: parsing "99999999999999999999": value out of range"#),
    ("{{unixToTime .empty}}", r#"template: line:1:2: executing "line" at <unixToTime .empty>: error calling unixToTime: unable to parse time '': strconv.ParseInt: parsing "": invalid syntax"#),
    ("{{__timestamp__.Nope}}", r#"template: line:1:2: executing "line" at <__timestamp__>: can't evaluate field Nope in type time.Time"#),
    ("{{__timestamp__.Format}}", r#"template: line:1:2: executing "line" at <__timestamp__>: wrong number of args for Format: want 1 got 0"#),
    (r#"{{__timestamp__.Format "a" "b"}}"#, r#"template: line:1:2: executing "line" at <__timestamp__>: wrong number of args for Format: want 1 got 2"#),
    ("{{__line__ .a}}", r#"template: line:1:2: executing "line" at <__line__>: wrong number of args for __line__: want 0 got 1"#),
    ("{{eq 1 1.0}}", r#"template: line:1:2: executing "line" at <eq 1 1.0>: error calling eq: incompatible types for comparison: int and float64"#),
    ("{{eq .b 3}}", r#"template: line:1:2: executing "line" at <eq .b 3>: error calling eq: incompatible types for comparison: string and int"#),
    ("{{eq . .}}", "template: line:1:2: executing \"line\" at <eq . .>: error calling eq: non-comparable type map[a:Foo b:3 bad:a��b dur:1m30s empty: j:{\"k\":[1,2,{\"z\":null}],\"s\":\"x\",\"f\":1.5,\"big\":123456789,\"t\":true} msg:HTTP request completed neg:-2.5 nl:l1\nl2\n num:45.91 odd-name:o path:/api/v1/orders size:3MB status:204 u:naïve ключ 🚀]: map[string]string"),
    ("{{eq}}", r#"template: line:1:2: executing "line" at <eq>: wrong number of args for eq: want at least 1 got 0"#),
    ("{{eq 1}}", r#"template: line:1:2: executing "line" at <eq 1>: error calling eq: missing argument for comparison"#),
    ("{{ne 1 2 3}}", r#"template: line:1:2: executing "line" at <ne>: wrong number of args for ne: want 2 got 3"#),
    (r#"{{lt 1 "a"}}"#, r#"template: line:1:2: executing "line" at <lt 1 "a">: error calling lt: incompatible types for comparison: int and string"#),
    ("{{lt true false}}", r#"template: line:1:2: executing "line" at <lt true false>: error calling lt: invalid type for comparison"#),
    ("{{lt nil 1}}", r#"template: line:1:2: executing "line" at <lt nil 1>: error calling lt: invalid type for comparison"#),
    (r#"{{eq (fromJson "[]") (fromJson "[]")}}"#, r#"template: line:1:2: executing "line" at <eq (fromJson "[]") (fromJson "[]")>: error calling eq: non-comparable type []: []interface {}"#),
    ("{{gt (fromJson .j).f 1}}", r#"template: line:1:2: executing "line" at <gt (fromJson .j).f 1>: error calling gt: incompatible types for comparison: float64 and int"#),
    ("{{and}}", r#"template: line:1:2: executing "line" at <and>: wrong number of args for and: want at least 1 got 0"#),
    ("{{or}}", r#"template: line:1:2: executing "line" at <or>: wrong number of args for or: want at least 1 got 0"#),
    ("{{not}}", r#"template: line:1:2: executing "line" at <not>: wrong number of args for not: want 1 got 0"#),
    ("{{and .a (div 1 0)}}", r#"template: line:1:10: executing "line" at <div 1 0>: error calling div: runtime error: integer divide by zero"#),
    ("{{call .a}}", r#"template: line:1:2: executing "line" at <call .a>: error calling call: non-function .a of type string"#),
    ("{{call nil}}", r#"template: line:1:2: executing "line" at <call nil>: error calling call: call of nil"#),
    ("{{call .a 1}}", r#"template: line:1:2: executing "line" at <call .a 1>: error calling call: non-function .a of type string"#),
    ("{{.a | call}}", r#"template: line:1:7: executing "line" at <call>: error calling call: non-function Foo of type string"#),
    ("{{.a | .b}}", r#"template: line:1:7: executing "line" at <.b>: b is not a method but has arguments"#),
    ("{{.a .b}}", r#"template: line:1:2: executing "line" at <.a>: a is not a method but has arguments"#),
    (r#"{{"x" "y"}}"#, r#"template: line:1:2: executing "line" at <"x">: can't give argument to non-function "x""#),
    ("{{(.a) .b}}", r#"template: line:1:2: executing "line" at <(.a) .b>: can't give argument to non-function .a"#),
    ("{{(len .a).x}}", r#"template: line:1:7: executing "line" at <.a>: can't evaluate field x in type int"#),
    (r#"{{("x").y}}"#, r#"template: line:1:3: executing "line" at <"x">: can't evaluate field y in type string"#),
    (r#"{{(index . "a").x}}"#, r#"template: line:1:11: executing "line" at <"a">: can't evaluate field x in type string"#),
    ("{{lower}}", r#"template: line:1:2: executing "line" at <lower>: wrong number of args for lower: want 1 got 0"#),
    ("{{lower .a .b}}", r#"template: line:1:2: executing "line" at <lower>: wrong number of args for lower: want 1 got 2"#),
    ("{{lower 1}}", r#"template: line:1:8: executing "line" at <1>: expected string; found 1"#),
    ("{{lower nil}}", r#"template: line:1:8: executing "line" at <nil>: cannot assign nil to string"#),
    ("{{lower true}}", r#"template: line:1:8: executing "line" at <true>: expected string; found true"#),
    ("{{trunc .a .a}}", r#"template: line:1:8: executing "line" at <.a>: wrong type for value; expected int; got string"#),
    ("{{trunc 1.5 .a}}", r#"template: line:1:8: executing "line" at <1.5>: expected integer; found 1.5"#),
    ("{{trunc (add 1 1) .a}}", r#"template: line:1:15: executing "line" at <1>: wrong type for value; expected int; got int64"#),
    ("{{upper (fromJson .j).f}}", r#"template: line:1:18: executing "line" at <.j>: wrong type for value; expected string; got float64"#),
    (r#"{{upper (fromJson "null")}}"#, r#"template: line:1:18: executing "line" at <"null">: invalid value; expected string"#),
    ("{{upper (fromJson .j).nope}}", r#"template: line:1:18: executing "line" at <.j>: wrong type for value; expected string; got interface {}"#),
    (r#"{{round 1 1 "a"}}"#, r#"template: line:1:12: executing "line" at <"a">: expected float; found "a""#),
    ("{{unixEpoch .}}", r#"template: line:1:12: executing "line" at <.>: wrong type for value; expected time.Time; got map[string]string"#),
    ("{{unixEpoch nil}}", r#"template: line:1:12: executing "line" at <nil>: cannot assign nil to time.Time"#),
    ("{{lower .}}", r#"template: line:1:8: executing "line" at <.>: wrong type for value; expected string; got map[string]string"#),
    ("{{$x = 1}}", r#"template: line:1:7: executing "line" at <1>: undefined variable: $x"#),
    ("{{range $i, $j := 3}}{{$i}}{{end}}", r#"template: line:1:18: executing "line" at <3>: can't use 3 to iterate over more than one variable"#),
    ("{{range .a}}x{{end}}", r#"template: line:1:8: executing "line" at <.a>: range can't iterate over Foo"#),
    ("{{range 1.5}}x{{end}}", r#"template: line:1:8: executing "line" at <1.5>: range can't iterate over 1.5"#),
    ("{{range nil}}x{{end}}", r#"template: line:1:8: executing "line" at <nil>: nil is not a command"#),
    (r#"{{template "nope"}}"#, r#"template: line:1:11: executing "line" at <{{template "nope"}}>: template "nope" not defined"#),
    (r#"{{template "t" .a}}{{define "t"}}{{.b}}{{end}}"#, r#"template: line:1:35: executing "t" at <.b>: can't evaluate field b in type string"#),
    (r#"{{template "t" .a .b}}"#, r#"template: line:1:11: executing "line" at <{{template "t" .a .b}}>: template "t" not defined"#),
    ("{{(nil).a}}", r#"template: line:1:3: executing "line" at <nil>: nil is not a command"#),
    ("y{{div 1 0}}", r#"template: line:1:3: executing "line" at <div 1 0>: error calling div: runtime error: integer divide by zero"#),
    (r#"{{range fromJson "[1]"}}{{.x}}{{end}}"#, r#"template: line:1:26: executing "line" at <.x>: can't evaluate field x in type interface {}"#),
    (r#"{{range fromJson "[null]"}}{{.}}{{print .}}{{.x}}{{end}}"#, r#"template: line:1:45: executing "line" at <.x>: nil pointer evaluating interface {}.x"#),
    (r#"{{range fromJson "[1]"}}{{upper .}}{{end}}"#, r#"template: line:1:32: executing "line" at <.>: wrong type for value; expected string; got float64"#),
    ("{{$j := fromJson .j}}{{$j.s}}{{$j.k}}{{$j.nope}}{{$j.s.t}}", r#"template: line:1:52: executing "line" at <$j.s.t>: can't evaluate field t in type interface {}"#),
    ("{{$j := fromJson .j}}{{$j.nope.x}}", r#"template: line:1:25: executing "line" at <$j.nope.x>: nil pointer evaluating interface {}.x"#),
    ("a\n{{div 1 0}}\n", r#"template: line:2:2: executing "line" at <div 1 0>: error calling div: runtime error: integer divide by zero"#),
    ("a\nbc {{if true}}\n{{ .a.b }}{{end}}", r#"template: line:3:5: executing "line" at <.a.b>: can't evaluate field b in type string"#),
];

/// Templates and their parse errors.
#[rustfmt::skip]
const PARSE_ERRORS: &[(&str, &str)] = &[
    ("{{99999999999999999999}}", r#"template: line:1: integer overflow: "99999999999999999999""#),
    (r#"{{printf "%5.2f}}"#, "template: line:1: unterminated quoted string"),
    ("{{%-8s}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%08.3f}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%+d}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%x}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%X}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%q}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%c}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%U}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%#U}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%t}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%e}}", r#"template: line:1: unexpected "%" in command"#),
    (r#"{{%g" 1.5 "ab" 3.14159 5 255 "hi" "q\"" 65 0x1F600 0x1F600 true 12345.678 1e7}}"#, r#"template: line:1: unexpected "%" in command"#),
    (r#"{{printf "%*d}}"#, "template: line:1: unterminated quoted string"),
    ("{{%-*d}}", r#"template: line:1: unexpected "%" in command"#),
    (r#"{{" 5 42 5 42}}"#, "template: line:1: unterminated quoted string"),
    (r#"{{printf "%.3s}}"#, "template: line:1: unterminated quoted string"),
    ("{{%.10s}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%10.2s}}", r#"template: line:1: unexpected "%" in command"#),
    (r#"{{" "abcdef" "abc" "xyz"}}"#, r#"template: line:1: bad character U+0022 '"'"#),
    (r#"{{printf "%08d}}"#, "template: line:1: unterminated quoted string"),
    ("{{%-8d}}", r#"template: line:1: unexpected "%" in command"#),
    ("{{%+.3d}}", r#"template: line:1: unexpected "%" in command"#),
    (r#"{{% d" 42 42 42 42}}"#, r#"template: line:1: unexpected "%" in command"#),
    (r#"{{printf "%5t}}"#, "template: line:1: unterminated quoted string"),
    ("{{%-7t}}", r#"template: line:1: unexpected "%" in command"#),
    (r#"{{" true false}}"#, "template: line:1: unterminated quoted string"),
    (r#"{{printf "%s}}"#, "template: line:1: unterminated quoted string"),
    ("{{%v}}", r#"template: line:1: unexpected "%" in command"#),
    (r#"{{%5d" __timestamp__.Weekday __timestamp__.Month __timestamp__.Year}}"#, r#"template: line:1: unexpected "%" in command"#),
    (r#"{{"x" | 3}}"#, "template: line:1: non executable command in pipeline stage 2"),
    ("{{$x}}", r#"template: line:1: undefined variable "$x""#),
    ("{{$x, $y := .a}}", "template: line:1: too many declarations in command"),
    ("{{with $x := .a}}{{$x}}{{end}}{{$x}}", r#"template: line:1: undefined variable "$x""#),
    ("{{break}}", "template: line:1: {{break}} outside {{range}}"),
    ("{{continue}}", "template: line:1: {{continue}} outside {{range}}"),
    ("{{if .a}}{{break}}{{end}}", "template: line:1: {{break}} outside {{range}}"),
    ("{{range 1}}{{else}}{{break}}{{end}}", "template: line:1: {{break}} outside {{range}}"),
    (r#"{{define "t"}}a{{end}}{{define "t"}}b{{end}}"#, r#"template: line:1: template: multiple definition of template "t""#),
    (r#"{{define "line"}}def{{end}}x"#, r#"template: line:1: template: multiple definition of template "line""#),
    (r#"{{define "t"}}{{else}}{{end}}"#, "template: line:1: unexpected {{else}} in define clause"),
    ("{{define t}}{{end}}", r#"template: line:1: unexpected "t" in define clause"#),
    (r#"{{define "t"}}"#, "template: line:1: unexpected EOF"),
    ("{{template t}}", r#"template: line:1: unexpected "t" in template clause"#),
    ("{{/* c }}", "template: line:1: unclosed comment"),
    ("{{/* c */ }}", "template: line:1: comment ends before closing delimiter"),
    ("{{", "template: line:1: unclosed action"),
    ("{{ .a", "template: line:1: unclosed action"),
    (r#"{{ "x"#, "template: line:1: unterminated quoted string"),
    ("{{ `x", "template: line:1: unterminated raw quoted string"),
    ("{{ 'x", "template: line:1: unterminated character constant"),
    ("{{ 'xy' }}", "template: line:1: malformed character constant: 'xy'"),
    ("{{ '' }}", "template: line:1: invalid syntax"),
    (r#"{{ '\'' }}{{ '\n' }}{{ '"' }}{{ '\"' }}"#, "template: line:1: invalid syntax"),
    (r#"{{ "\'" }}"#, "template: line:1: invalid syntax"),
    (r#"{{ "\d" }}"#, "template: line:1: invalid syntax"),
    ("{{ ( }}", "template: line:1: unclosed left paren"),
    ("{{ ) }}", "template: line:1: unexpected right paren"),
    ("{{ (.a }}", "template: line:1: unclosed left paren"),
    ("{{ .a) }}", "template: line:1: unexpected right paren"),
    ("{{}}", "template: line:1: missing value for command"),
    ("{{ }}", "template: line:1: missing value for command"),
    ("{{ | }}", r#"template: line:1: unexpected "|" in command"#),
    ("{{ | .a }}", r#"template: line:1: unexpected "|" in command"#),
    ("{{ .a || .b }}", r#"template: line:1: unexpected "|" in command"#),
    ("{{ .a , .b }}", r#"template: line:1: unexpected "," in operand"#),
    ("{{ .a.  }}", "template: line:1: unexpected <.> in operand"),
    ("{{ .a..b }}", "template: line:1: unexpected <.> in operand"),
    ("{{ . a }}", r#"template: line:1: function "a" not defined"#),
    ("{{ .a+1 }}", "template: line:1: bad character U+002B '+'"),
    ("{{ 1+1 }}", r#"template: line:1: bad number syntax: "1+1""#),
    ("{{ 0x }}", r#"template: line:1: illegal number syntax: "0x""#),
    ("{{ 1e }}", r#"template: line:1: illegal number syntax: "1e""#),
    ("{{ 08 }}", r#"template: line:1: integer overflow: "08""#),
    ("{{ 1__0 }}", r#"template: line:1: illegal number syntax: "1__0""#),
    ("{{ 1a }}", r#"template: line:1: bad number syntax: "1a""#),
    ("{{ $x.y }}", r#"template: line:1: undefined variable "$x""#),
    ("{{ $1 }}", r#"template: line:1: undefined variable "$1""#),
    ("{{ @ }}", r#"template: line:1: unexpected "@" in command"#),
    ("{{ # }}", r##"template: line:1: unexpected "#" in command"##),
    ("{{ é }}", r#"template: line:1: function "é" not defined"#),
    ("{{ .odd-name }}", "template: line:1: bad character U+002D '-'"),
    ("{{if}}x{{end}}", "template: line:1: missing value for if"),
    ("{{if .a}}x", "template: line:1: unexpected EOF"),
    ("{{if .a}}x{{end}}{{end}}", "template: line:1: unexpected {{end}}"),
    ("{{else}}", "template: line:1: unexpected {{else}}"),
    ("{{end}}", "template: line:1: unexpected {{end}}"),
    ("{{if .a}}x{{else}}y{{else}}z{{end}}", "template: line:1: expected end; found {{else}}"),
    ("{{range}}x{{end}}", "template: line:1: missing value for range"),
    ("{{with}}{{end}}", "template: line:1: missing value for with"),
    ("{{if .a}}x{{else if}}y{{end}}", "template: line:1: missing value for if"),
    ("{{else if .a}}", "template: line:1: unexpected {{else}}"),
    ("{{range $x := .a}}", "template: line:1: unexpected EOF"),
    ("{{range $x, $y, $z := .a}}{{end}}", "template: line:1: too many declarations in range"),
    ("{{range $x, .a}}{{end}}", "template: line:1: range can only initialize variables"),
    ("{{range $x,}}{{end}}", "template: line:1: missing value for range"),
    ("{{$x, $y := 1}}", "template: line:1: too many declarations in command"),
    ("{{$x := }}", "template: line:1: missing value for command"),
    ("{{ :x }}", "template: line:1: expected :="),
    ("{{ nope }}", r#"template: line:1: function "nope" not defined"#),
    ("{{ nope .a }}", r#"template: line:1: function "nope" not defined"#),
    ("{{ .a | nope }}", r#"template: line:1: function "nope" not defined"#),
    ("{{ if nope }}x{{end}}", r#"template: line:1: function "nope" not defined"#),
    ("{{1.a}}", r#"template: line:1: bad number syntax: "1.a""#),
    (r#"{{"a".b}}"#, r#"template: line:1: unexpected . after term "\"a\"""#),
    ("{{nil.a}}", r#"template: line:1: unexpected . after term "nil""#),
    ("{{true.a}}", r#"template: line:1: unexpected . after term "true""#),
    ("{{..a}}", r#"template: line:1: unexpected . after term ".""#),
    ("{{.a | 3}}", "template: line:1: non executable command in pipeline stage 2"),
    (r#"{{.a | "x" | .b}}"#, "template: line:1: non executable command in pipeline stage 2"),
    ("{{.a | nil}}", "template: line:1: non executable command in pipeline stage 2"),
    ("}} {{", "template: line:1: unclosed action"),
    ("{{{.a}}}", r#"template: line:1: unexpected "{" in command"#),
    ("{{if true}}", "template: line:1: unexpected EOF"),
    ("{{div 1 0}}{{end}}", "template: line:1: unexpected {{end}}"),
    ("line2 {{.a}} {{ upper", "template: line:1: unclosed action"),
    (r#"{{block "x"}}{{end}}"#, "template: line:1: missing value for block clause"),
    ("{{block x .}}{{end}}", r#"template: line:1: unexpected "x" in block clause"#),
    (r#"{{block "x" .}}{{else}}{{end}}"#, "template: line:1: unexpected {{else}} in block clause"),
    ("{{-}}", r#"template: line:1: illegal number syntax: "-""#),
    ("{{- }}", "template: line:1: missing value for command"),
    ("{{ -}}", "template: line:1: missing value for command"),
    ("{{ .a\n | nope }}", r#"template: line:2: function "nope" not defined"#),
    ("{{\n.a }\n}", r#"template: line:2: unexpected "}" in operand"#),
    ("x\n{{ /* c \n", r#"template: line:2: unexpected "/" in command"#),
    ("{{if .a}}\n{{ .b | \n\n", "template: line:4: unclosed action started at line:2"),
    ("{{ .a\n\n\n", "template: line:4: unclosed action started at line:1"),
    ("{{ \"x\n\" }}", "template: line:1: unterminated quoted string"),
];
