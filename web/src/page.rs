//! The static files of the web UI, embedded from `web/page`. They contain no data, so they require no token.

use axum::Router;
use axum::http::header;
use axum::routing::get;

/// The content security policy. It makes the browser block other hosts, inline code, and any string that
/// would be parsed as HTML.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src \
                      'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
                      require-trusted-types-for 'script'; trusted-types 'none'";

const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Path, type and content.
const FILES: [(&str, &str, &str); 34] = [
    ("/", "text/html; charset=utf-8", include_str!("../page/index.html")),
    ("/page/style.css", "text/css; charset=utf-8", include_str!("../page/style.css")),
    ("/page/results.css", "text/css; charset=utf-8", include_str!("../page/results.css")),
    ("/page/editor.css", "text/css; charset=utf-8", include_str!("../page/editor.css")),
    ("/page/icon.svg", "image/svg+xml", include_str!("../page/icon.svg")),
    ("/page/api.js", SCRIPT, include_str!("../page/api.js")),
    ("/page/app.js", SCRIPT, include_str!("../page/app.js")),
    ("/page/axis.js", SCRIPT, include_str!("../page/axis.js")),
    ("/page/columns.js", SCRIPT, include_str!("../page/columns.js")),
    ("/page/complete.js", SCRIPT, include_str!("../page/complete.js")),
    ("/page/detail.js", SCRIPT, include_str!("../page/detail.js")),
    ("/page/dom.js", SCRIPT, include_str!("../page/dom.js")),
    ("/page/editor.js", SCRIPT, include_str!("../page/editor.js")),
    ("/page/export.js", SCRIPT, include_str!("../page/export.js")),
    ("/page/extract.js", SCRIPT, include_str!("../page/extract.js")),
    ("/page/fields.js", SCRIPT, include_str!("../page/fields.js")),
    ("/page/filter.js", SCRIPT, include_str!("../page/filter.js")),
    ("/page/histogram.js", SCRIPT, include_str!("../page/histogram.js")),
    ("/page/json.js", SCRIPT, include_str!("../page/json.js")),
    ("/page/lists.js", SCRIPT, include_str!("../page/lists.js")),
    ("/page/placeholder.js", SCRIPT, include_str!("../page/placeholder.js")),
    ("/page/plot.js", SCRIPT, include_str!("../page/plot.js")),
    ("/page/range.js", SCRIPT, include_str!("../page/range.js")),
    ("/page/searches.js", SCRIPT, include_str!("../page/searches.js")),
    ("/page/session.js", SCRIPT, include_str!("../page/session.js")),
    ("/page/share.js", SCRIPT, include_str!("../page/share.js")),
    ("/page/stages.js", SCRIPT, include_str!("../page/stages.js")),
    ("/page/state.js", SCRIPT, include_str!("../page/state.js")),
    ("/page/suggest.js", SCRIPT, include_str!("../page/suggest.js")),
    ("/page/suspects.js", SCRIPT, include_str!("../page/suspects.js")),
    ("/page/table.js", SCRIPT, include_str!("../page/table.js")),
    ("/page/time.js", SCRIPT, include_str!("../page/time.js")),
    ("/page/trace.js", SCRIPT, include_str!("../page/trace.js")),
    ("/page/views.js", SCRIPT, include_str!("../page/views.js")),
];

pub(crate) fn routes() -> Router {
    FILES.into_iter().fold(Router::new(), |routes, (path, kind, content)| {
        let headers = [
            (header::CONTENT_TYPE, kind),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        // Exporters configured with the address but no path post here.
        let elsewhere =
            (axum::http::StatusCode::NOT_FOUND, "this is the web UI; send OpenTelemetry logs to /v1/logs\n");
        routes.route(path, get((headers, content)).fallback(elsewhere))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_weighs_at_most_200_kb() {
        assert!(super::FILES.iter().map(|(_, _, content)| content.len()).sum::<usize>() <= 200_000);
    }
}
