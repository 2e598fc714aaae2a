mod follow;
mod lagging;
mod support;
