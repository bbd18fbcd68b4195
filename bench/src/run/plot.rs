//! Draws the times of Larch and VictoriaLogs as an SVG: two marks for each query, on a logarithmic axis.

/// Positions in pixels. The width fits a README.
const WIDTH: f64 = 860.0;
const MARGIN: f64 = 16.0;
const AXIS_START: f64 = 230.0;
const AXIS_END: f64 = 700.0;
const ROW_HEIGHT: f64 = 18.0;

/// Times that differ by a smaller factor are within the noise.
const NOISE: f64 = 1.1;

const FOOTNOTE: &str =
    "* VictoriaLogs runs its closest query. The result is not the same, or cannot be compared.";

/// Shapes differ as well as colours. The image has its own background, in case the page has another theme than the system.
const STYLE: &str = "\
svg{--back:#fff;--text:#1f2328;--faint:#59636e;--grid:#d8dee4;--larch:#0969da;--peer:#bc4c00}\
@media(prefers-color-scheme:dark){\
svg{--back:#0d1117;--text:#e6edf3;--faint:#9198a1;--grid:#30363d;--larch:#58a6ff;--peer:#f0883e}}\
text{font:12px system-ui,sans-serif;fill:var(--text)}.back{fill:var(--back)}.title{font-size:14px;font-weight:600}\
.faint{fill:var(--faint)}.end{text-anchor:end}.middle{text-anchor:middle}.grid{stroke:var(--grid)}\
.larch{fill:var(--larch)}.peer{fill:var(--peer)}.gap{opacity:.35}";

/// The queries of one workload.
pub(super) struct Panel {
    pub(super) title: String,
    /// The cost of the pushes.
    pub(super) note: String,
    pub(super) comparisons: Vec<Comparison>,
}

/// Milliseconds, or `None` without a right answer.
pub(super) struct Comparison {
    pub(super) name: String,
    pub(super) larch: Option<f64>,
    pub(super) peer: Option<f64>,
}

/// The exponents of ten at both ends of the axis.
#[derive(Clone, Copy)]
struct Axis {
    low: i32,
    high: i32,
}

impl Axis {
    fn x(self, millis: f64) -> f64 {
        let share = (millis.log10() - f64::from(self.low)) / f64::from(self.high - self.low);
        AXIS_START + share * (AXIS_END - AXIS_START)
    }
}

pub(super) fn draw(panels: &[Panel], footer: &[String]) -> String {
    let mut axis = Axis { low: 0, high: 1 };
    for comparison in panels.iter().flat_map(|panel| &panel.comparisons) {
        for millis in comparison.larch.into_iter().chain(comparison.peer) {
            axis.low = axis.low.min(millis.log10().floor() as i32);
            axis.high = axis.high.max(millis.log10().ceil() as i32);
        }
    }
    let mut y = 26.0;
    let mut body =
        text(MARGIN, y, "title", "Median time of a query, with warm caches. Further left is faster.");
    body.push_str(&larch_mark(AXIS_END - 30.0, y));
    body.push_str(&text(AXIS_END - 20.0, y, "larch", "Larch"));
    body.push_str(&peer_mark(AXIS_END + 50.0, y));
    body.push_str(&text(AXIS_END + 60.0, y, "peer", "VictoriaLogs"));
    for panel in panels {
        y = draw_panel(&mut body, panel, axis, y + 2.0 * ROW_HEIGHT);
    }
    y += 1.5 * ROW_HEIGHT;
    body.push_str(&text(MARGIN, y, "faint", FOOTNOTE));
    for line in footer {
        y += ROW_HEIGHT;
        body.push_str(&text(MARGIN, y, "faint", line));
    }
    let height = y + MARGIN;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{height}\" viewBox=\"0 0 {WIDTH} {height}\">\n\
         <title>Query times of Larch and VictoriaLogs</title>\n<style>{STYLE}</style>\n\
         <rect class=\"back\" width=\"100%\" height=\"100%\" rx=\"6\"/>\n{body}</svg>\n"
    )
}

/// Formats a number with about three digits.
pub(super) fn figure(number: f64) -> String {
    if number >= 100.0 || number.fract() == 0.0 {
        return format!("{number:.0}");
    }
    if number >= 10.0 { format!("{number:.1}") } else { format!("{number:.2}") }
}

/// Takes the baseline of the title, and returns that of the last row.
fn draw_panel(body: &mut String, panel: &Panel, axis: Axis, top: f64) -> f64 {
    body.push_str(&text(MARGIN, top, "title", &panel.title));
    body.push_str(&text(MARGIN, top + ROW_HEIGHT, "faint", &panel.note));
    let mut y = top + 2.0 * ROW_HEIGHT + 4.0;
    let length = ROW_HEIGHT * panel.comparisons.len() as f64;
    for exponent in axis.low..=axis.high {
        let millis = 10_f64.powi(exponent);
        let x = axis.x(millis);
        let label = if exponent < 3 { format!("{millis} ms") } else { format!("{} s", millis / 1000.0) };
        body.push_str(&text(x, y, "faint middle", &label));
        body.push_str(&format!("<path class=\"grid\" d=\"M{x:.0} {}v{length}\"/>\n", y + 5.0));
    }
    body.push_str(&text(WIDTH - MARGIN, y, "faint end", "Larch is"));
    for Comparison { name, larch, peer } in &panel.comparisons {
        y += ROW_HEIGHT;
        let (class, outcome) = match (*larch, *peer) {
            (None, _) => ("peer", "without an answer".to_owned()),
            (_, None) => ("larch", "alone to answer".to_owned()),
            (Some(larch), Some(peer)) if larch * NOISE < peer => {
                ("larch", format!("{:.1}× faster", peer / larch))
            }
            (Some(larch), Some(peer)) if peer * NOISE < larch => {
                ("peer", format!("{:.1}× slower", larch / peer))
            }
            _ => ("faint", "as fast".to_owned()),
        };
        let larch = larch.map(|millis| axis.x(millis));
        let peer = peer.map(|millis| axis.x(millis));
        body.push_str(&text(MARGIN, y, "name", name));
        if let Some((one, other)) = larch.zip(peer) {
            let x = one.min(other);
            let width = (one - other).abs();
            body.push_str(&format!(
                "<rect class=\"{class} gap\" x=\"{x:.0}\" y=\"{}\" width=\"{width:.0}\" height=\"4\"/>\n",
                y - 6.0
            ));
        }
        body.extend(peer.map(|x| peer_mark(x, y)));
        body.extend(larch.map(|x| larch_mark(x, y)));
        body.push_str(&text(WIDTH - MARGIN, y, &format!("{class} end"), &outcome));
    }
    y
}

/// A dot beside text with the baseline `y`.
fn larch_mark(x: f64, y: f64) -> String {
    format!("<circle class=\"larch\" cx=\"{x:.0}\" cy=\"{}\" r=\"4.5\"/>\n", y - 4.0)
}

/// A diamond beside text with the baseline `y`.
fn peer_mark(x: f64, y: f64) -> String {
    format!("<path class=\"peer\" d=\"M{x:.0} {}l6 6-6 6-6-6z\"/>\n", y - 10.0)
}

fn text(x: f64, y: f64, class: &str, content: &str) -> String {
    let content = content.replace('&', "&amp;").replace('<', "&lt;");
    format!("<text class=\"{class}\" x=\"{x:.0}\" y=\"{y}\">{content}</text>\n")
}
