import "./base.css";
import { render } from "preact";
import { App } from "./App";
import { watchSession } from "./state/session";

watchSession();
render(<App />, document.body);
