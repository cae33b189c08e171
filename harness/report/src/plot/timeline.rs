//! A counterexample as a timeline: a row for each process, a bar for each operation.
//!
//! The order from left to right is exact; lengths are elastic (see [`elastic`]), so
//! that labels fit into their bars and operations far apart still stand on one sheet.

use maud::{Html, html};

use crate::plot::canvas::elastic::{self, Bounds, Room};
use crate::plot::canvas::label::{Extent, Px, width};
use crate::plot::canvas::lanes;
use crate::plot::canvas::sheet::Sheet;
use crate::scene::fault_span::FaultSpan;
use crate::scene::{Scene, Shown};
use crate::words::phrase;

const LEFT: f64 = 64.0;
const ROW_HEIGHT: f64 = 46.0;
const BAR_HEIGHT: f64 = 28.0;
const FAULT_LANE_HEIGHT: f64 = 22.0;
/// Room in a bar beside its label: the badge and the padding.
const BESIDE: f64 = 40.0;
/// Room for the badge alone.
const BADGE_WIDTH: f64 = 28.0;
const GAP_BOUNDS: Bounds = Bounds {
    narrow: 13.0,
    wide: 96.0,
};
/// The most characters of a key or a value in a label.
const VALUE_MAX: usize = 12;
/// How far open bars reach past the last event.
const OPEN_BAR_OVERHANG: f64 = 46.0;
/// The x coordinate of the first event.
const FIRST_EVENT_X: f64 = LEFT + 14.0;
/// The room above and below the rows of operations.
const GAP_BELOW_FAULTS: f64 = 10.0;
const TIME_AXIS_HEIGHT: f64 = 44.0;

/// The operation or fault that an event of the axis belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    FaultBegins(usize),
    Called(usize),
    Returned(usize),
    FaultEnds(usize),
    End,
}

/// An event of the axis. Sorting gives the order from left to right.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct AxisEvent {
    /// The event's time, or its position if the scene has no times.
    instant: u64,
    /// Orders the events of one instant.
    position: u32,
    mark: Mark,
}

/// The events of the axis in order, with their places.
struct Axis {
    sheet: Sheet,
    marks: Vec<Mark>,
    instants: Vec<u64>,
    places: Vec<f64>,
}

impl Axis {
    /// Computes the x coordinate of each call, return, and start or end of a fault. Their order is
    /// exact, but the distances stretch so that labels fit into the operations' bars.
    fn lay_out(sheet: Sheet, scene: &Scene) -> Self {
        let mut events = operation_events(scene);
        events.extend(fault_events(&scene.faults));
        events.sort_unstable();
        let mut axis = Axis::without_coordinates(sheet, &events);

        // Start from gaps that reflect the times, and widen the bars as far as the sheet allows.
        let min_widths = axis.min_width_alternatives(scene);
        let gaps = elastic::gaps(&axis.instants, GAP_BOUNDS);
        let last_event_x = sheet.width() - OPEN_BAR_OVERHANG;
        axis.places = elastic::fitted(FIRST_EVENT_X, last_event_x, &gaps, &min_widths);
        axis
    }

    /// An axis with the sorted `events` and a closing [`Mark::End`], none of them placed yet.
    fn without_coordinates(sheet: Sheet, events: &[AxisEvent]) -> Self {
        let mut operation_times = events
            .iter()
            .filter(|event| matches!(event.mark, Mark::Called(_) | Mark::Returned(_)))
            .map(|event| event.instant);
        let first = operation_times.next().unwrap_or(0);
        let last = operation_times.next_back().unwrap_or(first);

        // Clamp the times, so that a fault's time outside the operations takes no room.
        let instants = events.iter().map(|event| event.instant.clamp(first, last));
        let marks = events.iter().map(|event| event.mark);
        Axis {
            sheet,
            marks: marks.chain([Mark::End]).collect(),
            instants: instants.chain([last]).collect(),
            places: Vec::new(),
        }
    }

    /// Lists sets of minimum widths for the bars, the most generous first. The first that fits is
    /// used. The contradicting operations are the last to lose their labels and their badges.
    fn min_width_alternatives(&self, scene: &Scene) -> [Vec<Room>; 4] {
        [
            self.min_widths(scene, &labelled_width),
            self.min_widths(scene, &|shown| {
                if shown.marked {
                    labelled_width(shown)
                } else {
                    BADGE_WIDTH
                }
            }),
            self.min_widths(scene, &|_| BADGE_WIDTH),
            self.min_widths(scene, &|shown| if shown.marked { BADGE_WIDTH } else { 0.0 }),
        ]
    }

    /// The constraints that make each operation's bar at least as wide as `width` says.
    fn min_widths(&self, scene: &Scene, width: &dyn Fn(&Shown) -> f64) -> Vec<Room> {
        let needed = |number: usize, shown: &Shown| {
            let from = self.rank(Mark::Called(number))?;
            let to = self.rank(self.ending(number, shown))?;
            Some(Room {
                from,
                to,
                width: width(shown),
            })
        };
        scene
            .operations
            .iter()
            .enumerate()
            .filter_map(|(number, shown)| needed(number, shown))
            .collect()
    }

    fn ending(&self, number: usize, shown: &Shown) -> Mark {
        if shown.is_open() {
            Mark::End
        } else {
            Mark::Returned(number)
        }
    }

    fn rank(&self, mark: Mark) -> Option<usize> {
        self.marks.iter().position(|&other| other == mark)
    }

    fn x(&self, mark: Mark) -> f64 {
        self.rank(mark).map_or(LEFT, |rank| self.places[rank])
    }

    /// The horizontal extent of an operation's bar.
    fn bar_extent(&self, scene: &Scene, number: usize) -> Extent {
        let open = scene.operations[number].is_open();
        let to = if open {
            self.end()
        } else {
            self.x(Mark::Returned(number))
        };
        Extent {
            from: self.x(Mark::Called(number)),
            to,
        }
    }

    /// The extent of an operation's label above its bar; `None` if the label fits into the bar.
    fn label_above_bar(&self, scene: &Scene, number: usize) -> Option<Extent> {
        let label = scene.operations[number].label(VALUE_MAX);
        let Extent { from, to } = self.bar_extent(scene, number);
        (from + BADGE_WIDTH + width(&label, 12.0) >= to).then(|| self.sheet.extent(from, &label))
    }

    /// The span of a bar and its label in their row. A label above two bars would be ambiguous.
    fn extent(&self, scene: &Scene, number: usize) -> Extent {
        let bar = self.bar_extent(scene, number);
        match self.label_above_bar(scene, number) {
            Some(label) => Extent {
                from: bar.from.min(label.from),
                to: bar.to.max(label.to + 6.0),
            },
            None => bar,
        }
    }

    fn end(&self) -> f64 {
        self.places.last().copied().unwrap_or(LEFT) + OPEN_BAR_OVERHANG
    }
}

/// The width of a bar that holds its operation's label.
fn labelled_width(shown: &Shown) -> f64 {
    width(&shown.label(VALUE_MAX), 12.0) + BESIDE
}

/// The call and the return of each operation, unsorted.
fn operation_events(scene: &Scene) -> Vec<AxisEvent> {
    // In a history without times, the position in the order of events stands for the time.
    let is_timed = scene.is_timed();
    let time_or_position = |time: Option<u64>, position: u32| match time {
        Some(time) if is_timed => time,
        _ => u64::from(position),
    };

    let mut events = Vec::new();
    for (index, operation) in scene.operations.iter().enumerate() {
        events.push(AxisEvent {
            instant: time_or_position(operation.from, operation.called),
            position: operation.called,
            mark: Mark::Called(index),
        });
        if let Some(returned) = operation.returned {
            events.push(AxisEvent {
                instant: time_or_position(operation.to, returned),
                position: returned,
                mark: Mark::Returned(index),
            });
        }
    }
    events
}

/// The start and the end of each fault, unsorted.
fn fault_events(faults: &[FaultSpan]) -> Vec<AxisEvent> {
    // At one instant, a fault begins before all calls and returns, and ends after them.
    let mut events = Vec::new();
    for (index, fault) in faults.iter().enumerate() {
        events.push(AxisEvent {
            instant: fault.from,
            position: 0,
            mark: Mark::FaultBegins(index),
        });
        events.push(AxisEvent {
            instant: fault.to,
            position: u32::MAX,
            mark: Mark::FaultEnds(index),
        });
    }
    events
}

/// Bars of one process that do not overlap. A process gets further rows if it went on after an open
/// operation, or if its labels need the room.
struct Row {
    process: u64,
    /// Whether this row is the first of its process, and so shows the process's name.
    first: bool,
    operations: Vec<usize>,
}

/// The rows, by process.
fn assign_rows(scene: &Scene, axis: &Axis) -> Vec<Row> {
    let mut rows = Vec::new();
    for process in scene.processes() {
        let numbers = scene.operations.iter().enumerate();
        let of_process: Vec<usize> = numbers
            .filter(|(_, shown)| shown.process == process)
            .map(|(number, _)| number)
            .collect();
        let spans: Vec<Extent> = of_process
            .iter()
            .map(|&number| axis.extent(scene, number))
            .collect();
        let (lane, lanes) = lanes::pack(&spans);
        for row in 0..lanes {
            let here = of_process
                .iter()
                .zip(&lane)
                .filter(|(_, lane)| **lane == row);
            let operations = here.map(|(&number, _)| number).collect();
            rows.push(Row {
                process,
                first: row == 0,
                operations,
            });
        }
    }
    rows
}

/// Draws a counterexample as an SVG timeline: the faults at the top, a row of bars for the
/// operations of each process, and the time axis. Returns `None` if it has no operations.
pub(crate) fn timeline(sheet: Sheet, scene: &Scene) -> Option<Html> {
    if scene.operations.is_empty() {
        return None;
    }
    let scene = &without_faults_if_untimed(scene);

    let axis = Axis::lay_out(sheet, scene);
    let rows = assign_rows(scene, &axis);
    let (fault_names, fault_lane_count) = draw_fault_names(scene, &axis);
    let rows_top = fault_lane_count as f64 * FAULT_LANE_HEIGHT + GAP_BELOW_FAULTS;
    let rows_bottom = rows_top + rows.len() as f64 * ROW_HEIGHT;

    let content = html! {
        (define_gradients(sheet))
        (draw_fault_shades(scene, &axis, rows_bottom))
        (fault_names)
        (draw_rows(scene, &axis, &rows, rows_top))
        (draw_time_axis(scene, &axis, rows_bottom, sheet.width()))
    };

    let operations = phrase::counted(scene.operations.len() as u64, "operation");
    let label = format!("Timeline of {operations}");
    Some(sheet.drawing(&label, rows_bottom + TIME_AXIS_HEIGHT, &content))
}

/// Copies a scene. Without times a fault has no place among the operations, so it is dropped.
fn without_faults_if_untimed(scene: &Scene) -> Scene {
    let mut copy = scene.clone();
    if !copy.is_timed() {
        copy.faults.clear();
    }
    copy
}

/// Draws the rows downwards from `top`, each as a line with the bars of its operations on it.
fn draw_rows(scene: &Scene, axis: &Axis, rows: &[Row], top: f64) -> Html {
    let right = axis.sheet.width();
    html! {
        @for (row_index, row) in rows.iter().enumerate() {
            @let middle = top + (row_index as f64 + 0.5) * ROW_HEIGHT;
            line class="lane" x1=(Px(LEFT)) x2=(Px(right)) y1=(Px(middle)) y2=(Px(middle)) {}
            @if row.first {
                text class="row-name" x="4" y=(Px(middle + 4.0)) { "p" (row.process) }
            }
            @for &operation in &row.operations { (draw_bar(scene, axis, operation, middle)) }
        }
    }
}

/// The gradient with which an operation of unknown end fades out.
fn define_gradients(sheet: Sheet) -> Html {
    let stop = |class: &str, unmarked: &str| {
        html! {
            linearGradient id={ (class) "-" (sheet.name()) } x1="0" x2="1" y1="0" y2="0" {
                stop offset="0.45" style={ "stop-color:var(" (unmarked) ")" } {}
                stop offset="1" style={ "stop-color:var(" (unmarked) ");stop-opacity:0" } {}
            }
        }
    };
    html! { defs { (stop("fade", "--unknown-soft")) (stop("fade-marked", "--accuse-soft")) } }
}

fn draw_fault_shades(scene: &Scene, axis: &Axis, bottom: f64) -> Html {
    html! {
        @for (number, band) in scene.faults.iter().enumerate() {
            @let Extent { from, to } = fault_extent(axis, number);
            rect class="shade" x=(Px(from)) y="0" width=(Px((to - from).max(2.0)))
                height=(Px(bottom)) {
                title { (band.title) }
            }
        }
    }
}

/// The horizontal extent of a fault's shade.
fn fault_extent(axis: &Axis, number: usize) -> Extent {
    let begin = Mark::FaultBegins(number);
    let end = Mark::FaultEnds(number);
    match (axis.rank(begin), axis.rank(end)) {
        (Some(from), Some(to)) => Extent {
            from: axis.places[from],
            to: axis.places[to.max(from)],
        },
        _ => Extent {
            from: LEFT,
            to: LEFT,
        },
    }
}

/// The extent of a fault's name: inside its bar if it fits, else to the right, else to the left.
fn fault_label_extent(axis: &Axis, number: usize, band: &FaultSpan) -> Extent {
    const PADDING: f64 = 6.0;
    let Extent { from, to } = fault_extent(axis, number);
    let needed = width(&band.label, 11.0) + PADDING;
    let x = if from + needed <= to {
        from + PADDING
    } else if to + needed <= axis.sheet.width() {
        to + PADDING
    } else {
        from - needed
    };
    axis.sheet.extent(x, &band.label)
}

/// The names of the faults above the rows, and how many lanes they take.
fn draw_fault_names(scene: &Scene, axis: &Axis) -> (Html, usize) {
    let named = |number: usize, band: &FaultSpan| {
        let Extent { from, to } = fault_extent(axis, number);
        let label = fault_label_extent(axis, number, band);
        Extent {
            from: from.min(label.from),
            to: to.max(label.to + 8.0),
        }
    };
    let spans: Vec<Extent> = scene
        .faults
        .iter()
        .enumerate()
        .map(|(number, band)| named(number, band))
        .collect();
    let (lane, lanes) = lanes::pack(&spans);
    let markup = html! {
        @for (number, band) in scene.faults.iter().enumerate() {
            @let Extent { from, to } = fault_extent(axis, number);
            @let y = lane[number] as f64 * FAULT_LANE_HEIGHT + 2.0;
            rect class="fault" x=(Px(from)) y=(Px(y)) width=(Px((to - from).max(3.0)))
                height=(Px(FAULT_LANE_HEIGHT - 5.0)) rx="2" { title { (band.title) } }
            @let x = fault_label_extent(axis, number, band).from;
            text class="tick" x=(Px(x)) y=(Px(y + 12.0)) { (band.label) }
        }
    };
    (markup, lanes)
}

/// Draws the scene's operation `index` as a bar centred on the height `middle`, with a tooltip, a
/// round badge with its number, and its label.
fn draw_bar(scene: &Scene, axis: &Axis, index: usize, middle: f64) -> Html {
    let operation = &scene.operations[index];
    let Extent { from, to } = axis.bar_extent(scene, index);
    let top = middle - BAR_HEIGHT / 2.0;
    let highlight = if operation.marked { " marked" } else { "" };
    let has_room_for_badge = to - from + 1.0 >= BADGE_WIDTH;

    html! {
        g class={ (operation.class()) (highlight) } {
            title { (tooltip(scene, operation)) }
            @if operation.is_open() {
                (open_bar(axis.sheet, operation, from, to, top))
            } @else {
                rect class={ "bar " (operation.class()) (highlight) } x=(Px(from)) y=(Px(top))
                    width=(Px(to - from)) height=(Px(BAR_HEIGHT)) rx="3" {}
            }
            @if operation.is_numbered() && has_room_for_badge {
                (draw_badge(operation.number, from, middle))
            }
            (draw_bar_label(scene, axis, index, from, middle))
        }
    }
}

/// Draws a number in a circle, at the `left` end of a bar.
fn draw_badge(number: usize, left: f64, middle: f64) -> Html {
    let x = Px(left + BADGE_WIDTH / 2.0);
    html! {
        circle class="badge" cx=(x) cy=(Px(middle)) r="8.5" {}
        text class="badge-number" x=(x) y=(Px(middle + 3.8)) text-anchor="middle" { (number) }
    }
}

/// Draws the label of operation `index` inside its bar, or above the bar if it does not fit.
fn draw_bar_label(scene: &Scene, axis: &Axis, index: usize, left: f64, middle: f64) -> Html {
    let label = scene.operations[index].label(VALUE_MAX);
    let top = middle - BAR_HEIGHT / 2.0;
    html! {
        @if let Some(above) = axis.label_above_bar(scene, index) {
            text class="above" x=(Px(above.from)) y=(Px(top - 4.0)) { (label) }
        } @else {
            text x=(Px(left + BADGE_WIDTH)) y=(Px(middle + 4.2)) { (label) }
        }
    }
}

/// A bar without a right edge: the operation may never have ended.
fn open_bar(sheet: Sheet, shown: &Shown, from: f64, to: f64, top: f64) -> Html {
    let solid = from + (to - from) * 0.4;
    let fade = if shown.marked { "fade-marked" } else { "fade" };
    let fill = format!("url(#{fade}-{})", sheet.name());
    let left = format!(
        "M{x} {top}H{f}V{bottom}H{x}",
        x = Px(solid),
        f = Px(from),
        top = Px(top),
        bottom = Px(top + BAR_HEIGHT)
    );
    let rest = format!(
        "M{s} {top}H{t}M{s} {bottom}H{t}",
        s = Px(solid),
        t = Px(to - 6.0),
        top = Px(top),
        bottom = Px(top + BAR_HEIGHT)
    );
    html! {
        rect x=(Px(from)) y=(Px(top)) width=(Px(to - from)) height=(Px(BAR_HEIGHT)) fill=(fill) {}
        path class="edge-open" d=(left) {}
        path class="edge-open dashed" d=(rest) {}
    }
}

/// Everything about an operation, for its tooltip.
fn tooltip(scene: &Scene, shown: &Shown) -> String {
    let (from, to) = scene.span(shown);
    let unit = if scene.is_timed() { " s" } else { "" };
    let until = if shown.is_open() {
        "open to the end".to_owned()
    } else {
        format!("{to}{unit}")
    };
    let mut title = format!(
        "p{}: {}\n{from}{unit} to {until}",
        shown.process,
        shown.label(200)
    );
    if let Some(node) = &shown.route.in_words() {
        title.push_str(&format!("\nnode {node}"));
    }
    title.push_str(&format!(
        "\nevent {} of the recording",
        shown.invocation.index
    ));
    if let Some(note) = &shown.note {
        title.push_str(&format!("\n{note}"));
    }
    title
}

/// The axis: a hairline at each event, its time where there is room, and the gaps that were
/// shortened.
fn draw_time_axis(scene: &Scene, axis: &Axis, bottom: f64, right: f64) -> Html {
    let timed = scene.is_timed();
    let instants = scene.instants();
    html! {
        line class="instant" x1=(Px(LEFT)) x2=(Px(right)) y1=(Px(bottom)) y2=(Px(bottom)) {}
        @for &x in &axis.places[..axis.places.len() - 1] {
            line class="instant" x1=(Px(x)) x2=(Px(x)) y1=(Px(bottom - 4.0))
                y2=(Px(bottom + 4.0)) {}
        }
        @if timed {
            @for (x, nanos) in labelled(scene, axis) {
                text class="tick" x=(Px(x)) y=(Px(bottom + 18.0)) text-anchor="middle" {
                    (instants.say(nanos))
                }
            }
            @for (x, length) in shortened(axis) {
                text class="tick" x=(Px(x)) y=(Px(bottom + 36.0)) text-anchor="middle" {
                    "⟵ " (phrase::duration(length)) " ⟶"
                }
            }
        }
        @if timed { text class="tick" x="4" y=(Px(bottom + 18.0)) { "seconds" } }
    }
}

/// The events whose times are written: those of marked operations first, then as many as fit.
fn labelled(scene: &Scene, axis: &Axis) -> Vec<(f64, u64)> {
    let room = width(
        &scene
            .instants()
            .say(axis.instants.last().copied().unwrap_or(0)),
        11.0,
    ) + 10.0;
    let marked = |mark: Mark| match mark {
        Mark::Called(number) | Mark::Returned(number) => Some(scene.operations[number].marked),
        Mark::FaultBegins(_) | Mark::FaultEnds(_) | Mark::End => None,
    };
    let mut labelled: Vec<(f64, u64)> = Vec::new();
    for wanted in [true, false] {
        for (rank, &mark) in axis.marks.iter().enumerate() {
            let x = axis.places[rank].clamp(LEFT + room / 2.0, axis.sheet.width() - room / 2.0);
            let free = labelled.iter().all(|(other, _)| (other - x).abs() >= room);
            if marked(mark) == Some(wanted) && free {
                labelled.push((x, axis.instants[rank]));
            }
        }
    }
    labelled
}

/// The middle pixel and the true duration of each gap that is drawn much shorter than to scale.
fn shortened(axis: &Axis) -> Vec<(f64, u64)> {
    let widths = elastic::gaps(&axis.instants, GAP_BOUNDS);
    let mut shortened: Vec<(f64, u64)> = Vec::new();
    for (rank, width_drawn) in widths.into_iter().enumerate() {
        let length = axis.instants[rank + 1].saturating_sub(axis.instants[rank]);
        let x = axis.places[rank];
        let next = axis.places[rank + 1];
        let label = width(&phrase::duration(length), 11.0) + 42.0;
        let middle = f64::midpoint(x, next);
        let free = shortened
            .last()
            .is_none_or(|(other, _)| middle - other >= label);
        let has_room = free && next - x >= label / 2.0;
        if width_drawn >= GAP_BOUNDS.wide && length > 0 && has_room && middle - label / 2.0 >= LEFT
        {
            shortened.push((middle, length));
        }
    }
    shortened
}

#[cfg(test)]
mod tests;
